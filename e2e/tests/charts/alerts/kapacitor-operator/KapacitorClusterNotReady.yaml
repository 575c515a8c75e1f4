rule_files: [../../../../../charts/kapacitor-operator/files/alerts.yaml]
tests:
  - name: fires
    interval: 1m
    input_series:
      - {series: 'kapacitor_operator_cluster_condition{namespace="ns",cluster="demo",type="Ready"}', values: '0x40'}
    alert_rule_test:
      - eval_time: 20m
        alertname: KapacitorClusterNotReady
        exp_alerts:
          - exp_labels: {namespace: ns, cluster: demo, severity: warning}
            exp_annotations:
              summary: A cluster does not match its spec
              description: 'Cluster ns/demo has not been ready for 15 minutes.'
  - name: stays silent
    interval: 1m
    input_series:
      - {series: 'kapacitor_operator_cluster_condition{namespace="ns",cluster="demo",type="Ready"}', values: '0x10 1 0x10 1x20'}
    alert_rule_test:
      - {eval_time: 20m, alertname: KapacitorClusterNotReady, exp_alerts: []}
