# A shared cluster that runs the tasks and handlers from every namespace labelled alerts=shared.
# Its own namespace must be listed in the operator chart's sharedClusterNamespaces value.
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorCluster
metadata:
  name: shared
spec:
  influxdb:
    - name: main
      default: true
      urls: ["http://influxdb:8086"]
      credentialsSecretRef: {name: influxdb}
    # Tasks in the billing namespace query and write with these credentials, so InfluxDB enforces
    # their permissions. Other teams have no entry, so they can't query or write.
    - name: billing
      namespaces: [billing]
      urls: ["http://influxdb:8086"]
      credentialsSecretRef: {name: influxdb-billing}
  # The permissions of these users apply to every team's tasks and alerts.
  http: {authEnabled: true, usersSecretRef: {name: people}}
  namespaceSelector:
    matchLabels: {alerts: shared}
  # The databases that each namespace's stream tasks can read.
  namespaceDatabases:
    "*": [telegraf]
    billing: [invoices]
