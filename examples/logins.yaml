# Defines the users of the members' HTTP API, and requires authentication even for /metrics.
# InfluxDB and Telegraf don't need a user, because they have tokens.
apiVersion: v1
kind: Secret
metadata:
  name: people
stringData:
  users.yaml: |
    - {name: admin, password: change this, type: admin}
    - {name: chronograf, password: and this, permissions: [api]}
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorCluster
metadata:
  name: demo
spec:
  replicas: 3
  http:
    authEnabled: true
    usersSecretRef: {name: people}
  influxdb:
    - name: main
      urls: ["http://influxdb:8086"]
      credentialsSecretRef: {name: influxdb}   # keys influxdb-user and influxdb-password, or influxdb-token
