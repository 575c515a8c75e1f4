# The cluster of e2e/kube/smoke.sh.
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorCluster
metadata:
  name: demo
spec:
  replicas: 3
  alert:
    redundancy: 2
    delayPerMember: 5s
  storage:
    size: 64Mi
  extraConfig: |
    [cluster]
    gossip-sync-interval = "5s"
