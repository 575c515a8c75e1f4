---
# Source: kapacitor/templates/dashboard.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: demo-dashboard
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-cluster
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-0.1.0
    grafana_dashboard: "1"
data:
  kapacitor-cluster.json: |
    {
     "title": "Kapacitor cluster",
     "uid": "kapacitor-cluster",
     "tags": [
      "kapacitor"
     ],
     "schemaVersion": 39,
     "version": 1,
     "editable": true,
     "refresh": "30s",
     "time": {
      "from": "now-1h",
      "to": "now"
     },
     "templating": {
      "list": [
       {
        "name": "datasource",
        "type": "datasource",
        "query": "prometheus"
       },
       {
        "name": "namespace",
        "type": "query",
        "datasource": {
         "type": "prometheus",
         "uid": "${datasource}"
        },
        "query": "label_values(kapacitor_build_info, namespace)",
        "refresh": 2,
        "multi": true,
        "includeAll": true,
        "current": {
         "text": "All",
         "value": "$__all"
        }
       },
       {
        "name": "job",
        "type": "query",
        "datasource": {
         "type": "prometheus",
         "uid": "${datasource}"
        },
        "query": "label_values(kapacitor_build_info{namespace=~\"$namespace\"}, job)",
        "refresh": 2,
        "multi": true,
        "includeAll": true,
        "current": {
         "text": "All",
         "value": "$__all"
        }
       }
      ]
     },
     "panels": [
      {
       "id": 1,
       "title": "Members ready",
       "type": "stat",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 8,
        "x": 0,
        "y": 0
       },
       "fieldConfig": {
        "defaults": {
         "unit": "short"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "sum(kapacitor_member_ready{namespace=~\"$namespace\",job=~\"$job\"})",
         "legendFormat": "ready",
         "refId": "A"
        }
       ]
      },
      {
       "id": 2,
       "title": "Members by status",
       "type": "timeseries",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 8,
        "x": 8,
        "y": 0
       },
       "fieldConfig": {
        "defaults": {
         "unit": "short"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "max by (job, status) (kapacitor_cluster_members{namespace=~\"$namespace\",job=~\"$job\"})",
         "legendFormat": "{{job}} {{status}}",
         "refId": "A"
        }
       ]
      },
      {
       "id": 3,
       "title": "Failing disks and unreachable InfluxDB",
       "type": "timeseries",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 8,
        "x": 16,
        "y": 0
       },
       "fieldConfig": {
        "defaults": {
         "unit": "short"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "sum by (job) (kapacitor_disk_failing{namespace=~\"$namespace\",job=~\"$job\"})",
         "legendFormat": "{{job}} disk",
         "refId": "A"
        },
        {
         "expr": "sum by (job, influxdb) (1 - kapacitor_influxdb_up{namespace=~\"$namespace\",job=~\"$job\"})",
         "legendFormat": "{{job}} {{influxdb}}",
         "refId": "B"
        }
       ]
      },
      {
       "id": 21,
       "title": "Problems",
       "type": "timeseries",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 8,
        "x": 0,
        "y": 8
       },
       "fieldConfig": {
        "defaults": {
         "unit": "short",
         "noValue": "No problems reported"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "max by (job, kind) (kapacitor_problems{namespace=~\"$namespace\",job=~\"$job\"}) > 0 or on (job) max by (job) (kapacitor_problems{namespace=~\"$namespace\",job=~\"$job\"})",
         "legendFormat": "{{kind}}",
         "refId": "A"
        }
       ]
      },
      {
       "id": 22,
       "title": "Task memory usage",
       "type": "timeseries",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 8,
        "x": 8,
        "y": 8
       },
       "fieldConfig": {
        "defaults": {
         "unit": "bytes"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "topk(10, max by (job, task) (kapacitor_task_memory_bytes{namespace=~\"$namespace\",job=~\"$job\"}))",
         "legendFormat": "{{task}}",
         "refId": "A"
        },
        {
         "expr": "sum by (instance) (kapacitor_task_memory_bytes{namespace=~\"$namespace\",job=~\"$job\"})",
         "legendFormat": "all tasks on {{instance}}",
         "refId": "B"
        },
        {
         "expr": "min by (job) (kapacitor_task_memory_limit_bytes{namespace=~\"$namespace\",job=~\"$job\"})",
         "legendFormat": "limit",
         "refId": "C"
        }
       ]
      },
      {
       "id": 23,
       "title": "Delivery latency",
       "type": "timeseries",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 8,
        "x": 16,
        "y": 8
       },
       "fieldConfig": {
        "defaults": {
         "unit": "s"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "histogram_quantile(0.5, sum by (job, kind, le) (rate(kapacitor_alert_delivery_latency_seconds_bucket{namespace=~\"$namespace\",job=~\"$job\"}[$__rate_interval])))",
         "legendFormat": "{{kind}}, median",
         "refId": "A"
        },
        {
         "expr": "histogram_quantile(0.99, sum by (job, kind, le) (rate(kapacitor_alert_delivery_latency_seconds_bucket{namespace=~\"$namespace\",job=~\"$job\"}[$__rate_interval])))",
         "legendFormat": "{{kind}}, 99th percentile",
         "refId": "B"
        }
       ]
      },
      {
       "id": 4,
       "title": "Points received per second",
       "type": "timeseries",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 8,
        "x": 0,
        "y": 16
       },
       "fieldConfig": {
        "defaults": {
         "unit": "cps"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "sum by (job, instance) (rate(kapacitor_points_received_total{namespace=~\"$namespace\",job=~\"$job\"}[$__rate_interval]))",
         "legendFormat": "{{instance}}",
         "refId": "A"
        }
       ]
      },
      {
       "id": 5,
       "title": "Points dropped per second",
       "type": "timeseries",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 8,
        "x": 8,
        "y": 16
       },
       "fieldConfig": {
        "defaults": {
         "unit": "cps"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "sum by (job, task) (rate(kapacitor_task_points_dropped_total{namespace=~\"$namespace\",job=~\"$job\"}[$__rate_interval]))",
         "legendFormat": "{{task}}",
         "refId": "A"
        }
       ]
      },
      {
       "id": 6,
       "title": "Task queue size",
       "type": "timeseries",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 8,
        "x": 16,
        "y": 16
       },
       "fieldConfig": {
        "defaults": {
         "unit": "bytes"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "max by (job, task) (kapacitor_task_queue_bytes{namespace=~\"$namespace\",job=~\"$job\"})",
         "legendFormat": "{{task}}",
         "refId": "A"
        }
       ]
      },
      {
       "id": 7,
       "title": "Tasks running and warming up",
       "type": "timeseries",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 8,
        "x": 0,
        "y": 24
       },
       "fieldConfig": {
        "defaults": {
         "unit": "short"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "sum by (instance) (kapacitor_tasks{namespace=~\"$namespace\",job=~\"$job\",executing=\"true\"})",
         "legendFormat": "{{instance}}",
         "refId": "A"
        },
        {
         "expr": "sum by (instance) (kapacitor_task_warming_up{namespace=~\"$namespace\",job=~\"$job\"})",
         "legendFormat": "{{instance}} warming up",
         "refId": "B"
        }
       ]
      },
      {
       "id": 8,
       "title": "Node errors per second",
       "type": "timeseries",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 8,
        "x": 8,
        "y": 24
       },
       "fieldConfig": {
        "defaults": {
         "unit": "cps"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "sum by (job, task, node) (rate(kapacitor_node_errors_total{namespace=~\"$namespace\",job=~\"$job\"}[$__rate_interval]))",
         "legendFormat": "{{task}} {{node}}",
         "refId": "A"
        }
       ]
      },
      {
       "id": 9,
       "title": "Groups",
       "type": "timeseries",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 8,
        "x": 16,
        "y": 24
       },
       "fieldConfig": {
        "defaults": {
         "unit": "short"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "topk(10, max by (job, task, node) (kapacitor_node_groups{namespace=~\"$namespace\",job=~\"$job\"}))",
         "legendFormat": "{{task}} {{node}}",
         "refId": "A"
        }
       ]
      },
      {
       "id": 10,
       "title": "Events raised per second",
       "type": "timeseries",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 8,
        "x": 0,
        "y": 32
       },
       "fieldConfig": {
        "defaults": {
         "unit": "cps"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "sum by (job) (rate(kapacitor_alert_events_raised_total{namespace=~\"$namespace\",job=~\"$job\"}[$__rate_interval]))",
         "legendFormat": "{{job}}",
         "refId": "A"
        }
       ]
      },
      {
       "id": 11,
       "title": "Events handled per second, primary and failover",
       "type": "timeseries",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 8,
        "x": 8,
        "y": 32
       },
       "fieldConfig": {
        "defaults": {
         "unit": "cps"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "sum by (job) (rate(kapacitor_alert_primary_handled_total{namespace=~\"$namespace\",job=~\"$job\"}[$__rate_interval]))",
         "legendFormat": "{{job}} primary",
         "refId": "A"
        },
        {
         "expr": "sum by (job) (rate(kapacitor_alert_secondary_handled_total{namespace=~\"$namespace\",job=~\"$job\"}[$__rate_interval]))",
         "legendFormat": "{{job}} failover",
         "refId": "B"
        }
       ]
      },
      {
       "id": 12,
       "title": "Deliveries per second by outcome",
       "type": "timeseries",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 8,
        "x": 16,
        "y": 32
       },
       "fieldConfig": {
        "defaults": {
         "unit": "cps"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "sum by (job, outcome) (rate(kapacitor_alert_deliveries_total{namespace=~\"$namespace\",job=~\"$job\"}[$__rate_interval]))",
         "legendFormat": "{{job}} {{outcome}}",
         "refId": "A"
        },
        {
         "expr": "sum by (job) (rate(kapacitor_alert_delivery_retries_total{namespace=~\"$namespace\",job=~\"$job\"}[$__rate_interval]))",
         "legendFormat": "{{job}} retries",
         "refId": "B"
        }
       ]
      },
      {
       "id": 13,
       "title": "Pending deliveries",
       "type": "timeseries",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 8,
        "x": 0,
        "y": 40
       },
       "fieldConfig": {
        "defaults": {
         "unit": "short"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "sum by (job, topic, handler) (kapacitor_alert_deliveries_pending{namespace=~\"$namespace\",job=~\"$job\"})",
         "legendFormat": "{{topic}} {{handler}}",
         "refId": "A"
        }
       ]
      },
      {
       "id": 14,
       "title": "Subscriptions",
       "type": "timeseries",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 8,
        "x": 8,
        "y": 40
       },
       "fieldConfig": {
        "defaults": {
         "unit": "short"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "sum by (instance, influxdb) (kapacitor_subscriptions{namespace=~\"$namespace\",job=~\"$job\"})",
         "legendFormat": "{{instance}} {{influxdb}}",
         "refId": "A"
        }
       ]
      },
      {
       "id": 15,
       "title": "RPC calls per second",
       "type": "timeseries",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 8,
        "x": 16,
        "y": 40
       },
       "fieldConfig": {
        "defaults": {
         "unit": "cps"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "sum by (job) (rate(kapacitor_rpc_calls_total{namespace=~\"$namespace\",job=~\"$job\"}[$__rate_interval]))",
         "legendFormat": "{{job}} sent",
         "refId": "A"
        },
        {
         "expr": "sum by (job) (rate(kapacitor_rpc_calls_failed_total{namespace=~\"$namespace\",job=~\"$job\"}[$__rate_interval]))",
         "legendFormat": "{{job}} failed",
         "refId": "B"
        },
        {
         "expr": "sum by (job) (rate(kapacitor_rpc_calls_refused_total{namespace=~\"$namespace\",job=~\"$job\"}[$__rate_interval]))",
         "legendFormat": "{{job}} refused",
         "refId": "C"
        }
       ]
      },
      {
       "id": 16,
       "title": "Rejections per second on the cluster ports",
       "type": "timeseries",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 8,
        "x": 0,
        "y": 48
       },
       "fieldConfig": {
        "defaults": {
         "unit": "cps"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "sum by (job, port, reason) (rate(kapacitor_refused_total{namespace=~\"$namespace\",job=~\"$job\"}[$__rate_interval]))",
         "legendFormat": "{{port}} {{reason}}",
         "refId": "A"
        }
       ]
      },
      {
       "id": 17,
       "title": "Full syncs per minute",
       "type": "timeseries",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 8,
        "x": 8,
        "y": 48
       },
       "fieldConfig": {
        "defaults": {
         "unit": "short"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "60 * sum by (job) (rate(kapacitor_syncs_total{namespace=~\"$namespace\",job=~\"$job\"}[$__rate_interval]))",
         "legendFormat": "{{job}}",
         "refId": "A"
        },
        {
         "expr": "60 * sum by (job) (rate(kapacitor_syncs_failed_total{namespace=~\"$namespace\",job=~\"$job\"}[$__rate_interval]))",
         "legendFormat": "{{job}} failed",
         "refId": "B"
        }
       ]
      },
      {
       "id": 18,
       "title": "Resident memory",
       "type": "timeseries",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 8,
        "x": 16,
        "y": 48
       },
       "fieldConfig": {
        "defaults": {
         "unit": "bytes"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "kapacitor_resident_memory_bytes{namespace=~\"$namespace\",job=~\"$job\"}",
         "legendFormat": "{{instance}}",
         "refId": "A"
        }
       ]
      },
      {
       "id": 19,
       "title": "Uptime",
       "type": "timeseries",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 8,
        "x": 0,
        "y": 56
       },
       "fieldConfig": {
        "defaults": {
         "unit": "s"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "kapacitor_uptime_seconds{namespace=~\"$namespace\",job=~\"$job\"}",
         "legendFormat": "{{instance}}",
         "refId": "A"
        }
       ]
      },
      {
       "id": 20,
       "title": "Versions",
       "type": "table",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 8,
        "x": 8,
        "y": 56
       },
       "fieldConfig": {
        "defaults": {
         "unit": "short"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "count by (job, version) (kapacitor_build_info{namespace=~\"$namespace\",job=~\"$job\"})",
         "legendFormat": "{{version}}",
         "refId": "A"
        }
       ]
      },
      {
       "id": 24,
       "title": "Crashes since the last planned stop",
       "type": "timeseries",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 8,
        "x": 16,
        "y": 56
       },
       "fieldConfig": {
        "defaults": {
         "unit": "short"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "kapacitor_member_crashes{namespace=~\"$namespace\",job=~\"$job\"}",
         "legendFormat": "{{instance}}",
         "refId": "A"
        }
       ]
      }
     ]
    }
    
  kapacitor-alerts.json: |
    {
     "title": "Kapacitor alerts",
     "uid": "kapacitor-alerts",
     "tags": [
      "kapacitor"
     ],
     "schemaVersion": 39,
     "version": 1,
     "editable": true,
     "refresh": "30s",
     "time": {
      "from": "now-6h",
      "to": "now"
     },
     "templating": {
      "list": [
       {
        "name": "datasource",
        "type": "datasource",
        "query": "prometheus"
       },
       {
        "name": "namespace",
        "type": "query",
        "datasource": {
         "type": "prometheus",
         "uid": "${datasource}"
        },
        "query": "label_values(kapacitor_build_info, namespace)",
        "refresh": 2,
        "multi": true,
        "includeAll": true,
        "current": {
         "text": "All",
         "value": "$__all"
        }
       },
       {
        "name": "job",
        "type": "query",
        "datasource": {
         "type": "prometheus",
         "uid": "${datasource}"
        },
        "query": "label_values(kapacitor_build_info{namespace=~\"$namespace\"}, job)",
        "refresh": 2,
        "multi": true,
        "includeAll": true,
        "current": {
         "text": "All",
         "value": "$__all"
        }
       },
       {
        "name": "task",
        "type": "query",
        "datasource": {
         "type": "prometheus",
         "uid": "${datasource}"
        },
        "query": "label_values(kapacitor_alerts{namespace=~\"$namespace\",job=~\"$job\"}, task)",
        "refresh": 2,
        "multi": true,
        "includeAll": true,
        "current": {
         "text": "All",
         "value": "$__all"
        },
        "allValue": ".*"
       }
      ]
     },
     "panels": [
      {
       "id": 1,
       "title": "Critical",
       "description": "Critical alerts that are neither silenced nor inhibited.",
       "type": "stat",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 4,
        "w": 4,
        "x": 0,
        "y": 0
       },
       "fieldConfig": {
        "defaults": {
         "unit": "short",
         "decimals": 0,
         "min": 0,
         "thresholds": {
          "mode": "absolute",
          "steps": [
           {
            "color": "text",
            "value": null
           },
           {
            "color": "red",
            "value": 1
           }
          ]
         }
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "sum(max by (namespace, job, task, level, state) (kapacitor_alerts{namespace=~\"$namespace\",job=~\"$job\",task=~\"$task\",state=~\"firing|acknowledged\",level=\"CRITICAL\"})) or 0 * count(kapacitor_build_info{namespace=~\"$namespace\",job=~\"$job\"})",
         "legendFormat": "critical",
         "refId": "A",
         "instant": true
        }
       ]
      },
      {
       "id": 2,
       "title": "Warning",
       "description": "Warnings that are neither silenced nor inhibited.",
       "type": "stat",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 4,
        "w": 4,
        "x": 4,
        "y": 0
       },
       "fieldConfig": {
        "defaults": {
         "unit": "short",
         "decimals": 0,
         "min": 0,
         "thresholds": {
          "mode": "absolute",
          "steps": [
           {
            "color": "text",
            "value": null
           },
           {
            "color": "orange",
            "value": 1
           }
          ]
         }
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "sum(max by (namespace, job, task, level, state) (kapacitor_alerts{namespace=~\"$namespace\",job=~\"$job\",task=~\"$task\",state=~\"firing|acknowledged\",level=\"WARNING\"})) or 0 * count(kapacitor_build_info{namespace=~\"$namespace\",job=~\"$job\"})",
         "legendFormat": "warning",
         "refId": "A",
         "instant": true
        }
       ]
      },
      {
       "id": 3,
       "title": "Acknowledged",
       "description": "Firing alerts that someone has acknowledged.",
       "type": "stat",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 4,
        "w": 4,
        "x": 8,
        "y": 0
       },
       "fieldConfig": {
        "defaults": {
         "unit": "short",
         "decimals": 0,
         "min": 0,
         "thresholds": {
          "mode": "absolute",
          "steps": [
           {
            "color": "text",
            "value": null
           },
           {
            "color": "blue",
            "value": 1
           }
          ]
         }
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "sum(max by (namespace, job, task, level, state) (kapacitor_alerts{namespace=~\"$namespace\",job=~\"$job\",task=~\"$task\",state=\"acknowledged\"})) or 0 * count(kapacitor_build_info{namespace=~\"$namespace\",job=~\"$job\"})",
         "legendFormat": "acknowledged",
         "refId": "A",
         "instant": true
        }
       ]
      },
      {
       "id": 4,
       "title": "Pending",
       "description": "Alerts whose condition is true, but not yet for long enough.",
       "type": "stat",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 4,
        "w": 4,
        "x": 12,
        "y": 0
       },
       "fieldConfig": {
        "defaults": {
         "unit": "short",
         "decimals": 0,
         "min": 0,
         "thresholds": {
          "mode": "absolute",
          "steps": [
           {
            "color": "text",
            "value": null
           },
           {
            "color": "yellow",
            "value": 1
           }
          ]
         }
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "sum(max by (namespace, job, task, level, state) (kapacitor_alerts{namespace=~\"$namespace\",job=~\"$job\",task=~\"$task\",state=\"pending\"})) or 0 * count(kapacitor_build_info{namespace=~\"$namespace\",job=~\"$job\"})",
         "legendFormat": "pending",
         "refId": "A",
         "instant": true
        }
       ]
      },
      {
       "id": 5,
       "title": "Silenced",
       "description": "Firing alerts that a silence mutes.",
       "type": "stat",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 4,
        "w": 4,
        "x": 16,
        "y": 0
       },
       "fieldConfig": {
        "defaults": {
         "unit": "short",
         "decimals": 0,
         "min": 0,
         "thresholds": {
          "mode": "absolute",
          "steps": [
           {
            "color": "text",
            "value": null
           },
           {
            "color": "blue",
            "value": 1
           }
          ]
         }
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "sum(max by (namespace, job, task, level, state) (kapacitor_alerts{namespace=~\"$namespace\",job=~\"$job\",task=~\"$task\",state=\"silenced\"})) or 0 * count(kapacitor_build_info{namespace=~\"$namespace\",job=~\"$job\"})",
         "legendFormat": "silenced",
         "refId": "A",
         "instant": true
        }
       ]
      },
      {
       "id": 6,
       "title": "Inhibited",
       "description": "Alerts that another alert holds back.",
       "type": "stat",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 4,
        "w": 4,
        "x": 20,
        "y": 0
       },
       "fieldConfig": {
        "defaults": {
         "unit": "short",
         "decimals": 0,
         "min": 0,
         "thresholds": {
          "mode": "absolute",
          "steps": [
           {
            "color": "text",
            "value": null
           },
           {
            "color": "blue",
            "value": 1
           }
          ]
         }
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "sum(max by (namespace, job, task, level, state) (kapacitor_alerts{namespace=~\"$namespace\",job=~\"$job\",task=~\"$task\",state=\"inhibited\"})) or 0 * count(kapacitor_build_info{namespace=~\"$namespace\",job=~\"$job\"})",
         "legendFormat": "inhibited",
         "refId": "A",
         "instant": true
        }
       ]
      },
      {
       "id": 7,
       "title": "Active alerts by level",
       "description": "Firing and acknowledged alerts. Every member reports the same alerts, so the queries take the maximum over members.",
       "type": "timeseries",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 12,
        "x": 0,
        "y": 4
       },
       "fieldConfig": {
        "defaults": {
         "unit": "short",
         "decimals": 0,
         "min": 0
        },
        "overrides": [
         {
          "matcher": {
           "id": "byName",
           "options": "CRITICAL"
          },
          "properties": [
           {
            "id": "color",
            "value": {
             "mode": "fixed",
             "fixedColor": "red"
            }
           }
          ]
         },
         {
          "matcher": {
           "id": "byName",
           "options": "WARNING"
          },
          "properties": [
           {
            "id": "color",
            "value": {
             "mode": "fixed",
             "fixedColor": "orange"
            }
           }
          ]
         },
         {
          "matcher": {
           "id": "byName",
           "options": "INFO"
          },
          "properties": [
           {
            "id": "color",
            "value": {
             "mode": "fixed",
             "fixedColor": "blue"
            }
           }
          ]
         }
        ]
       },
       "targets": [
        {
         "expr": "sum by (level) (max by (namespace, job, task, level, state) (kapacitor_alerts{namespace=~\"$namespace\",job=~\"$job\",task=~\"$task\",state=~\"firing|acknowledged\"}))",
         "legendFormat": "{{level}}",
         "refId": "A"
        }
       ]
      },
      {
       "id": 8,
       "title": "Alerts by state",
       "description": "Each alert counts in one state.",
       "type": "timeseries",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 12,
        "x": 12,
        "y": 4
       },
       "fieldConfig": {
        "defaults": {
         "unit": "short",
         "decimals": 0,
         "min": 0
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "sum by (state) (max by (namespace, job, task, level, state) (kapacitor_alerts{namespace=~\"$namespace\",job=~\"$job\",task=~\"$task\"}))",
         "legendFormat": "{{state}}",
         "refId": "A"
        }
       ]
      },
      {
       "id": 9,
       "title": "Tasks with the most active alerts",
       "description": "For a received alert, the task is its alertname.",
       "type": "timeseries",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 9,
        "w": 12,
        "x": 0,
        "y": 12
       },
       "fieldConfig": {
        "defaults": {
         "unit": "short",
         "decimals": 0,
         "min": 0
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "topk(10, sum by (task) (max by (namespace, job, task, level, state) (kapacitor_alerts{namespace=~\"$namespace\",job=~\"$job\",task=~\"$task\",state=~\"firing|acknowledged\"})))",
         "legendFormat": "{{task}}",
         "refId": "A"
        }
       ]
      },
      {
       "id": 10,
       "title": "Current alerts",
       "description": "The number of alerts by task, level and state.",
       "type": "table",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 9,
        "w": 12,
        "x": 12,
        "y": 12
       },
       "fieldConfig": {
        "defaults": {
         "unit": "short",
         "decimals": 0,
         "min": 0
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "sort_desc(sum by (task, level, state) (max by (namespace, job, task, level, state) (kapacitor_alerts{namespace=~\"$namespace\",job=~\"$job\",task=~\"$task\"})))",
         "legendFormat": "",
         "refId": "A",
         "instant": true,
         "format": "table"
        }
       ],
       "transformations": [
        {
         "id": "organize",
         "options": {
          "excludeByName": {
           "Time": true
          },
          "renameByName": {
           "Value": "alerts"
          }
         }
        }
       ]
      },
      {
       "id": 11,
       "title": "Notifications sent per minute",
       "description": "Deliveries that a receiver accepted.",
       "type": "timeseries",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 12,
        "x": 0,
        "y": 21
       },
       "fieldConfig": {
        "defaults": {
         "unit": "short",
         "min": 0
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "60 * sum by (topic, handler) (rate(kapacitor_alert_deliveries_total{namespace=~\"$namespace\",job=~\"$job\",outcome=\"delivered\"}[$__rate_interval]))",
         "legendFormat": "{{topic}}/{{handler}}",
         "refId": "A"
        }
       ]
      },
      {
       "id": 12,
       "title": "Notifications failed per minute",
       "description": "Deliveries that a receiver refused, or that were given up.",
       "type": "timeseries",
       "datasource": {
        "type": "prometheus",
        "uid": "${datasource}"
       },
       "gridPos": {
        "h": 8,
        "w": 12,
        "x": 12,
        "y": 21
       },
       "fieldConfig": {
        "defaults": {
         "unit": "short",
         "min": 0
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "60 * sum by (topic, handler) (rate(kapacitor_alert_deliveries_total{namespace=~\"$namespace\",job=~\"$job\",outcome=~\"refused|given-up\"}[$__rate_interval]))",
         "legendFormat": "{{topic}}/{{handler}}",
         "refId": "A"
        }
       ]
      }
     ]
    }
---
# Source: kapacitor/templates/cluster.yaml
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorCluster
metadata:
  name: demo
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-cluster
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-0.1.0
spec:
  networkPolicy:
    enabled: true
  podDisruptionBudget:
    enabled: true
  storage:
    size: 8Gi
---
# Source: kapacitor/templates/handlers.yaml
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorHandler
metadata:
  name: demo-alerts
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-cluster
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-0.1.0
spec:
  topic: alerts
  kind: slack
  options:
    url:
      secretKeyRef:
        key: url
        name: receiver
  notify:
    group-by:
    - namespace
    repeat: 12h
---
# Source: kapacitor/templates/handlers.yaml
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorHandler
metadata:
  name: demo-problems
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-cluster
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-0.1.0
spec:
  topic: kapacitor
  kind: slack
  options:
    url:
      secretKeyRef:
        key: url
        name: receiver
  notify:
    group-by:
    - namespace
    repeat: 12h
---
# Source: kapacitor/templates/inhibitions.yaml
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorInhibition
metadata:
  name: "demo-critical"
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-cluster
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-0.1.0
spec:
  equal:
  - namespace
  - alertname
  source:
  - severity=critical
  target:
  - severity=~warning|info
---
# Source: kapacitor/templates/inhibitions.yaml
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorInhibition
metadata:
  name: "demo-info"
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-cluster
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-0.1.0
spec:
  equal:
  - namespace
  source:
  - alertname=InfoInhibitor
  target:
  - severity=info
---
# Source: kapacitor/templates/inhibitions.yaml
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorInhibition
metadata:
  name: "demo-warning"
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-cluster
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-0.1.0
spec:
  equal:
  - namespace
  - alertname
  source:
  - severity=warning
  target:
  - severity=info
---
# Source: kapacitor/templates/tests/members.yaml
# `helm test` checks that another pod can reach a member, and that this member is ready. To check
# the whole cluster, use `kubectl get kc`.
apiVersion: v1
kind: Pod
metadata:
  name: demo-test
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-test
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: kapacitor-operator
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  # The chart doesn't know the operator's memberImage, so the operator sets this pod's image to the
  # members' image and then removes this gate.
  schedulingGates:
    - name: kapacitor.dev/member-image
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: kapacitorctl
      image: "localhost/kapacitord:0.1.0"
      imagePullPolicy: IfNotPresent
      command: [/usr/bin/kapacitorctl]
      args: [-url, "http://demo:9092", health]
      resources:
        requests:
          cpu: 10m
          memory: 16Mi
        limits:
          memory: 64Mi
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
