---
# Source: kapacitor/templates/cluster.yaml
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorCluster
metadata:
  name: alerts
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-cluster
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-0.1.0
spec:
  image:
    digest: sha256:0123456789012345678901234567890123456789012345678901234567890123
    pullPolicy: Always
    repository: registry.example.com:5000/kapacitord
  imagePullSecrets:
  - name: login
  networkPolicy:
    enabled: true
  podDisruptionBudget:
    enabled: true
  stopped: true
  storage:
    size: 8Gi
---
# Source: kapacitor/templates/tests/members.yaml
# `helm test` checks that another pod can reach a member, and that this member is ready. To check
# the whole cluster, use `kubectl get kc`.
apiVersion: v1
kind: Pod
metadata:
  name: alerts-test
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-test
    app.kubernetes.io/instance: alerts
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
  imagePullSecrets:
    - name: login
  securityContext:
    runAsNonRoot: true
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: kapacitorctl
      image: "registry.example.com:5000/kapacitord@sha256:0123456789012345678901234567890123456789012345678901234567890123"
      imagePullPolicy: Always
      command: [/usr/bin/kapacitorctl]
      args: [-url, "http://alerts:9092", health]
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
