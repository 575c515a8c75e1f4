# Three members that get their points from an InfluxDB of any version. Its token is in a Secret:
#   kubectl create secret generic influxdb --from-literal=influxdb-token=…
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
