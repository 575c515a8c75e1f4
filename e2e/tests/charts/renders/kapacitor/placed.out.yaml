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
  antiAffinity: Required
  networkPolicy:
    enabled: true
  podDisruptionBudget:
    enabled: true
  podTemplate:
    metadata:
      annotations:
        a: b
      labels:
        team: ops
        tier: high
    spec:
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - preference:
              matchExpressions:
              - key: ssd
                operator: Exists
            weight: 1
      dnsPolicy: ClusterFirst
      nodeSelector:
        kubernetes.io/os: linux
      priorityClassName: high
      securityContext:
        runAsUser: 20000
      tolerations:
      - key: monitoring
        operator: Exists
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: rack
        whenUnsatisfiable: ScheduleAnyway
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
  nodeSelector:
    kubernetes.io/os: linux
  tolerations:
  - key: monitoring
    operator: Exists
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: kapacitorctl
      image: "registry.example.com/kapacitord:2"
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
