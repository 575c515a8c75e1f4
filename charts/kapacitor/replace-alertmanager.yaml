# Values for replacing the Alertmanager of kube-prometheus-stack. docs/replace-alertmanager.md shows
# how to point Prometheus at this cluster.
#
#   kubectl create secret generic receiver --from-literal=url=https://hooks.slack.com/services/…
#   helm install demo charts/kapacitor -f charts/kapacitor/replace-alertmanager.yaml --wait

handler:
  enabled: true
  # `post` sends JSON to any webhook.
  kind: slack
  existingSecret: receiver
  notify: {group-by: [namespace], repeat: 12h}

inhibitions:
  critical:
    source: [severity=critical]
    target: [severity=~warning|info]
    equal: [namespace, alertname]
  warning:
    source: [severity=warning]
    target: [severity=info]
    equal: [namespace, alertname]
  info:
    source: [alertname=InfoInhibitor]
    target: [severity=info]
    equal: [namespace]

dashboard:
  enabled: true
