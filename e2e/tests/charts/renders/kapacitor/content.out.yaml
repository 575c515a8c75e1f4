---
# Source: kapacitor/templates/load.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: demo-templates
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-cluster
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-0.1.0
data:
  threshold.tick: |
    var level float
    stream|from().measurement('cpu')|alert().crit(lambda: "usage" > level).topic('cpu')
---
# Source: kapacitor/templates/load.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: demo-tasks
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-cluster
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-0.1.0
data:
  cpu.yaml: |
    template-id: threshold
    dbrps: ["telegraf.autogen"]
    vars: {level: {type: float, value: 90}}
---
# Source: kapacitor/templates/load.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: demo-handlers
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-cluster
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-0.1.0
data:
  pager.yaml: |
    {topic: cpu, id: pager, kind: post, options: {url: "http://pager/"}}
---
# Source: kapacitor/templates/load.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: demo-inhibitions
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-cluster
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-0.1.0
data:
  outage.yaml: |
    {source: [alertname=host-down], target: [alertname=cpu], equal: [host]}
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
  load:
  - configMapRef:
      name: demo-templates
    kind: templates
  - configMapRef:
      name: demo-tasks
    kind: tasks
  - configMapRef:
      name: demo-handlers
    kind: handlers
  - configMapRef:
      name: demo-inhibitions
    kind: inhibitions
  - configMapRef:
      name: more-tasks
    kind: tasks
  networkPolicy:
    enabled: true
  podDisruptionBudget:
    enabled: true
  storage:
    size: 8Gi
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
