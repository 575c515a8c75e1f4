---
# Source: kapacitor-operator/templates/serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: demo-kapacitor-operator
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
automountServiceAccountToken: false
---
# Source: kapacitor-operator/templates/monitoring.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: demo-kapacitor-operator-dashboard
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
    grafana_dashboard: "1"
data:
  kapacitor-operator.json: |
    {
     "title": "Kapacitor operator",
     "uid": "kapacitor-operator",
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
       }
      ]
     },
     "panels": [
      {
       "id": 1,
       "title": "Leader elected",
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
         "expr": "sum(kapacitor_operator_leader)",
         "legendFormat": "leaders",
         "refId": "A"
        }
       ]
      },
      {
       "id": 2,
       "title": "Clusters",
       "type": "stat",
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
         "expr": "max(kapacitor_operator_managed_clusters)",
         "legendFormat": "clusters",
         "refId": "A"
        }
       ]
      },
      {
       "id": 3,
       "title": "CRD missing",
       "type": "stat",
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
         "expr": "max by (crd) (kapacitor_operator_crd_missing)",
         "legendFormat": "{{crd}}",
         "refId": "A"
        }
       ]
      },
      {
       "id": 4,
       "title": "Conditions",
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
         "unit": "short"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "max by (namespace, cluster, type) (kapacitor_operator_cluster_condition)",
         "legendFormat": "{{namespace}}/{{cluster}} {{type}}",
         "refId": "A"
        }
       ]
      },
      {
       "id": 5,
       "title": "Members by state",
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
         "unit": "short"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "max by (namespace, cluster, state) (kapacitor_operator_members)",
         "legendFormat": "{{namespace}}/{{cluster}} {{state}}",
         "refId": "A"
        }
       ]
      },
      {
       "id": 6,
       "title": "Reconciliations per second by outcome",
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
         "unit": "cps"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "sum by (outcome) (rate(kapacitor_operator_reconciliations_total[$__rate_interval]))",
         "legendFormat": "{{outcome}}",
         "refId": "A"
        }
       ]
      },
      {
       "id": 8,
       "title": "Reconciliation duration, 99th percentile",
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
         "unit": "s"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "histogram_quantile(0.99, sum by (le) (rate(kapacitor_operator_reconcile_duration_seconds_bucket[$__rate_interval])))",
         "legendFormat": "p99",
         "refId": "A"
        }
       ]
      },
      {
       "id": 13,
       "title": "Dropped and orphaned subscriptions",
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
         "unit": "short"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "sum(increase(kapacitor_operator_subscriptions_dropped_total[1h]))",
         "legendFormat": "dropped",
         "refId": "A"
        },
        {
         "expr": "sum(increase(kapacitor_operator_subscriptions_orphaned_total[1h]))",
         "legendFormat": "orphaned",
         "refId": "B"
        }
       ]
      },
      {
       "id": 15,
       "title": "Versions",
       "type": "table",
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
         "unit": "short"
        },
        "overrides": []
       },
       "targets": [
        {
         "expr": "count by (version) (kapacitor_operator_build_info)",
         "legendFormat": "{{version}}",
         "refId": "A"
        }
       ]
      }
     ]
    }
---
# Source: kapacitor-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: demo-kapacitor-operator
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
rules:
  # The operator's RBAC rules. They let it run any pod and read any Secret wherever they apply, so in
  # a ClusterRole they are equivalent to cluster-admin. Use watchNamespaces to restrict them.
  # The clusters, and their finalizer.
  - apiGroups: [kapacitor.dev]
    resources: [kapacitorclusters]
    verbs: [get, list, watch, patch]
  - apiGroups: [kapacitor.dev]
    resources: [kapacitorclusters/status]
    verbs: [patch]
  # Tasks, templates and handlers.
  - apiGroups: [kapacitor.dev]
    resources: [kapacitortasks, kapacitortemplates, kapacitorhandlers, kapacitorinhibitions]
    verbs: [list, watch]
  - apiGroups: [kapacitor.dev]
    resources: [kapacitortasks/status, kapacitortemplates/status, kapacitorhandlers/status, kapacitorinhibitions/status]
    verbs: [patch]
  # The labels that namespaceSelector matches.
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [list, watch]
  # A StatefulSet is deleted and recreated to expand volumes.
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [services, configmaps, serviceaccounts]
    verbs: [get, create, patch]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, create, patch, delete]
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [get, create, patch, delete]
  # Pods are deleted to replace a member, or to update it. The pod of `helm test` is
  # patched with the members' image.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch, patch, delete]
  # Claims are expanded, and are marked and deleted once their member has handed over.
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, list, patch, delete]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
  # To quote why a pod can't be created or started.
  - apiGroups: [""]
    resources: [events]
    verbs: [list]
  # For the keys of a cluster, and the Secrets that clusters and handlers refer to.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, create]
  - apiGroups: [cert-manager.io]
    resources: [certificates]
    verbs: [get, create, patch, delete]
  - apiGroups: [monitoring.coreos.com]
    resources: [podmonitors]
    verbs: [get, create, patch, delete]
---
# Source: kapacitor-operator/templates/user-roles.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: demo-kapacitor-operator-view
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
    rbac.authorization.k8s.io/aggregate-to-view: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [kapacitor.dev]
    resources: [kapacitorclusters, kapacitorclusters/status, kapacitorclusters/scale]
    verbs: [get, list, watch]
  - apiGroups: [kapacitor.dev]
    resources: [kapacitortasks, kapacitortemplates, kapacitorhandlers, kapacitorinhibitions]
    verbs: [get, list, watch]
---
# Source: kapacitor-operator/templates/user-roles.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: demo-kapacitor-operator-edit
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [kapacitor.dev]
    resources: [kapacitorclusters]
    verbs: [create, update, patch, delete, deletecollection]
  - apiGroups: [kapacitor.dev]
    resources: [kapacitorclusters/scale]
    verbs: [update, patch]
---
# Source: kapacitor-operator/templates/user-roles.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: demo-kapacitor-operator-edit-tasks
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [kapacitor.dev]
    resources: [kapacitortasks, kapacitortemplates, kapacitorhandlers, kapacitorinhibitions]
    verbs: [get, list, watch, create, update, patch, delete, deletecollection]
---
# Source: kapacitor-operator/templates/webhook.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: demo-kapacitor-operator-webhook
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
rules:
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingwebhookconfigurations]
    resourceNames: [demo-kapacitor-operator-webhook]
    verbs: [get, patch]
---
# Source: kapacitor-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: demo-kapacitor-operator
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: demo-kapacitor-operator
subjects:
  - kind: ServiceAccount
    name: demo-kapacitor-operator
    namespace: ns
---
# Source: kapacitor-operator/templates/webhook.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: demo-kapacitor-operator-webhook
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: demo-kapacitor-operator-webhook
subjects:
  - kind: ServiceAccount
    name: demo-kapacitor-operator
    namespace: ns
---
# Source: kapacitor-operator/templates/rbac.yaml
# The lease for leader election.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: demo-kapacitor-operator-lease
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, patch]
---
# Source: kapacitor-operator/templates/webhook.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: demo-kapacitor-operator-webhook
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [demo-kapacitor-operator-webhook]
    verbs: [get]
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
---
# Source: kapacitor-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: demo-kapacitor-operator-lease
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: demo-kapacitor-operator-lease
subjects:
  - kind: ServiceAccount
    name: demo-kapacitor-operator
    namespace: ns
---
# Source: kapacitor-operator/templates/webhook.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: demo-kapacitor-operator-webhook
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: demo-kapacitor-operator-webhook
subjects:
  - kind: ServiceAccount
    name: demo-kapacitor-operator
    namespace: ns
---
# Source: kapacitor-operator/templates/monitoring.yaml
apiVersion: v1
kind: Service
metadata:
  name: demo-kapacitor-operator
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
  ports:
    - name: health
      port: 8080
      targetPort: health
---
# Source: kapacitor-operator/templates/webhook.yaml
apiVersion: v1
kind: Service
metadata:
  name: demo-kapacitor-operator-webhook
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
spec:
  selector:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
  ports:
    - {name: webhook, port: 443, targetPort: webhook}
---
# Source: kapacitor-operator/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: demo-kapacitor-operator
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: kapacitor-operator
      app.kubernetes.io/instance: demo
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: demo
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: kapacitor-operator
        app.kubernetes.io/version: 0.1.0
        helm.sh/chart: kapacitor-operator-0.1.0
    spec:
      serviceAccountName: demo-kapacitor-operator
      automountServiceAccountToken: true
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: operator
          image: "localhost/kapacitor-operator:0.1.0"
          imagePullPolicy: IfNotPresent
          args:
            - run
            - --image=localhost/kapacitord:0.1.0
            - --namespaces=
            - --allow-unsafe-pods=false
            - --webhook=demo-kapacitor-operator-webhook
            - --listen=0.0.0.0:8080
            - --lease-name=demo-kapacitor-operator
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: RUST_LOG
              value: "info,kube_runtime=warn"
          ports:
            - name: health
              containerPort: 8080
              protocol: TCP
            - name: webhook
              containerPort: 9443
              protocol: TCP
          livenessProbe:
            httpGet:
              path: /healthz
              port: health
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: health
            periodSeconds: 2
          resources:
            limits:
              memory: 128Mi
            requests:
              cpu: 10m
              memory: 32Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          matchLabelKeys: [pod-template-hash]
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: kapacitor-operator
              app.kubernetes.io/instance: demo
---
# Source: kapacitor-operator/templates/webhook.yaml
# The operator creates the certificate and fills in caBundle.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: demo-kapacitor-operator-webhook
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
webhooks:
  - name: definitions.kapacitor.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    # If the webhook is unavailable, errors still appear in the resource's status.
    failurePolicy: Ignore
    timeoutSeconds: 3
    clientConfig:
      service:
        name: demo-kapacitor-operator-webhook
        namespace: ns
        path: /validate
    rules:
      - apiGroups: [kapacitor.dev]
        apiVersions: [v1alpha1]
        operations: [CREATE, UPDATE]
        resources: [kapacitortasks, kapacitortemplates, kapacitorhandlers, kapacitorinhibitions]
---
# Source: kapacitor-operator/templates/monitoring.yaml
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: demo-kapacitor-operator
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
    release: prometheus
spec:
  groups:
    - name: kapacitor-operator
      rules:
        -
          alert: KapacitorOperatorReconcileFailing
          annotations:
            description: All {{ $value | humanize }} reconciliations in the last 15 minutes
              failed.
            runbook_url: https://git.example.com/kapacitor/docs/alerts.md#kapacitoroperatorreconcilefailing
            summary: All operator reconciliations are failing
          expr: sum(increase(kapacitor_operator_reconciliations_total{outcome="error"}[15m]))
            > 0 unless sum(increase(kapacitor_operator_reconciliations_total{outcome!="error"}[15m]))
            > 0
          for: 5m
          labels:
            severity: warning
        -
          alert: KapacitorOperatorWatchFailing
          annotations:
            description: Watches of the {{ $labels.controller }} controller have kept failing
              for 10 minutes. Changes to resources may not be applied.
            runbook_url: https://git.example.com/kapacitor/docs/alerts.md#kapacitoroperatorwatchfailing
            summary: The operator can't watch its resources
          expr: sum by (controller) (increase(kapacitor_operator_watch_failures_total[5m]))
            > 0
          for: 10m
          labels:
            severity: warning
        -
          alert: KapacitorClusterNotAvailable
          annotations:
            description: Cluster {{ $labels.namespace }}/{{ $labels.cluster }} has no members
              in sync.
            runbook_url: https://git.example.com/kapacitor/docs/alerts.md#kapacitorclusternotavailable
            summary: A Kapacitor cluster is unavailable
          expr: max by (namespace, cluster) (kapacitor_operator_cluster_condition{type="Available"})
            == 0 unless on (namespace, cluster) max by (namespace, cluster) (kapacitor_operator_cluster_condition{type="Ready"})
            == 1
          for: 5m
          labels:
            severity: critical
        -
          alert: KapacitorClusterNotReady
          annotations:
            description: Cluster {{ $labels.namespace }}/{{ $labels.cluster }} has not been
              ready for 15 minutes.
            runbook_url: https://git.example.com/kapacitor/docs/alerts.md#kapacitorclusternotready
            summary: A cluster does not match its spec
          expr: max by (namespace, cluster) (kapacitor_operator_cluster_condition{type="Ready"})
            == 0
          for: 15m
          labels:
            severity: warning
        -
          alert: KapacitorRuleNotWorking
          annotations:
            description: '{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} has
              not been ready for 5 minutes.'
            runbook_url: https://git.example.com/kapacitor/docs/alerts.md#kapacitorrulenotworking
            summary: A task, template or handler is not working
          expr: max by (namespace, kind, name) (kapacitor_operator_definition_ready{reason!="Pending"})
            == 0
          for: 5m
          labels:
            severity: warning
        -
          alert: KapacitorRulesPending
          annotations:
            description: Namespace {{ $labels.namespace }} has had pending resources for 30
              minutes (currently {{ $value }}).
            runbook_url: https://git.example.com/kapacitor/docs/alerts.md#kapacitorrulespending
            summary: Tasks, templates or handlers are waiting for their cluster
          expr: count by (namespace) (max by (namespace, kind, name) (kapacitor_operator_definition_ready{reason="Pending"}))
          for: 30m
          labels:
            severity: warning
        -
          alert: KapacitorOrphanedSubscriptions
          annotations:
            description: The operator has been unable to drop subscriptions for removed members
              of {{ $labels.namespace }}/{{ $labels.cluster }} for an hour.
            runbook_url: https://git.example.com/kapacitor/docs/alerts.md#kapacitororphanedsubscriptions
            summary: InfluxDB is still sending points to removed members
          expr: max by (namespace, cluster) (kapacitor_operator_cluster_condition{type="SubscriptionsClean"})
            == 0
          for: 1h
          labels:
            severity: warning
        -
          alert: KapacitorSubscriptionsLeftBehind
          annotations:
            description: InfluxDB may still be sending points to members that no longer use
              it. Search the operator's log for SubscriptionsOrphaned.
            runbook_url: https://git.example.com/kapacitor/docs/alerts.md#kapacitorsubscriptionsleftbehind
            summary: The operator gave up dropping subscriptions
          expr: sum(increase(kapacitor_operator_subscriptions_orphaned_total[1h])) > 0
          labels:
            severity: warning
        -
          alert: KapacitorOperatorNoLeader
          annotations:
            description: Operator replicas are running, but none holds the lease. Changes to
              resources are not applied.
            runbook_url: https://git.example.com/kapacitor/docs/alerts.md#kapacitoroperatornoleader
            summary: The operator has no leader
          expr: max(kapacitor_operator_leader) == 0
          for: 2m
          labels:
            severity: warning
        -
          alert: KapacitorOperatorCRDMissing
          annotations:
            description: '{{ $labels.crd }} is not installed, or the operator does not have
              permission to read it.'
            runbook_url: https://git.example.com/kapacitor/docs/alerts.md#kapacitoroperatorcrdmissing
            summary: The operator's CRD is missing
          expr: max by (crd) (kapacitor_operator_crd_missing) == 1
          for: 1m
          labels:
            severity: critical
---
# Source: kapacitor-operator/templates/monitoring.yaml
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: demo-kapacitor-operator
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
    release: prometheus
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: kapacitor-operator
      app.kubernetes.io/instance: demo
  endpoints:
    - port: health
      path: /metrics
      interval: 15s
      # Keep the namespace label: it refers to the KapacitorCluster, not to the operator.
      honorLabels: true
---
# Source: kapacitor-operator/templates/tests/leader.yaml
# `helm test` checks that the CRD exists and that an operator holds the lease.
apiVersion: v1
kind: Pod
metadata:
  name: demo-kapacitor-operator-test
  namespace: ns
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: Helm
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  serviceAccountName: demo-kapacitor-operator
  automountServiceAccountToken: true
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: check
      image: "localhost/kapacitor-operator:0.1.0"
      imagePullPolicy: IfNotPresent
      args:
        - check
        - --namespaces=
        - --lease-name=demo-kapacitor-operator
      resources:
        requests:
          cpu: 10m
          memory: 16Mi
        limits:
          memory: 64Mi
      securityContext:
        allowPrivilegeEscalation: false
        capabilities:
          drop:
          - ALL
        readOnlyRootFilesystem: true
