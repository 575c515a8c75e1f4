# One cluster for the tasks and handlers of all namespaces with the label alerts=shared.
# Its namespace must be in sharedClusterNamespaces of the operator's chart.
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
    # The tasks of billing query and write with this login, so InfluxDB decides what they may do.
    # Other teams have no entry, and can do neither.
    - name: billing
      namespaces: [billing]
      urls: ["http://influxdb:8086"]
      credentialsSecretRef: {name: influxdb-billing}
  # Without logins, every pod could change the tasks of all teams over the HTTP API.
  http: {authEnabled: true, usersSecretRef: {name: people}}
  namespaceSelector:
    matchLabels: {alerts: shared}
  # The points that stream tasks get.
  namespaceDatabases:
    "*": [telegraf]
    billing: [invoices]
