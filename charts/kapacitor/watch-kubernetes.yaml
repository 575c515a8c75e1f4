# Values for a cluster that watches the Kubernetes that it runs on; see docs/kubernetes.md.
#
#   kubectl create secret generic receiver --from-literal=url=https://hooks.slack.com/services/…
#   helm install demo charts/kapacitor -f charts/kapacitor/watch-kubernetes.yaml --wait

telegraf:
  enabled: true
  nodes:
    # A DaemonSet, for the CPU, memory and disk of each node, and for how full volumes are.
    enabled: false

library:
  enabled: true

handler:
  enabled: true
  # `post` sends JSON to any webhook.
  kind: slack
  existingSecret: receiver

resources:
  limits:
    memory: 512Mi
