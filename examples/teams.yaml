# One cluster for the tasks and handlers of all namespaces with the label alerts=shared.
# Its namespace must be in sharedClusterNamespaces of the operator's chart.
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorCluster
metadata:
  name: shared
spec:
  influxdb:
    - name: main
      urls: ["http://influxdb:8086"]
  # Without logins, every pod could change the tasks of all teams over the HTTP API.
  http: {authEnabled: true, usersSecretRef: {name: people}}
  namespaceSelector:
    matchLabels: {alerts: shared}
  namespaceDatabases:
    "*": [telegraf]
    billing: [invoices]
