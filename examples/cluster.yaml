# Three members that an InfluxDB feeds. They log in to it with the keys of a Secret:
#   kubectl create secret generic influxdb --from-literal=influxdb-user=kapacitor \
#     --from-literal=influxdb-password=…
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorCluster
metadata:
  name: demo
spec:
  replicas: 3
  influxdb:
    - name: main
      urls: ["http://influxdb:8086"]
      credentialsSecretRef: {name: influxdb}
