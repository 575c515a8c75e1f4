# An InfluxDB outside of the Kubernetes cluster reaches each member at a separate address, which you
# provide: a Service of type LoadBalancer or NodePort for each pod (selector
# statefulset.kubernetes.io/pod-name: demo-0, …).
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorCluster
metadata:
  name: demo
spec:
  replicas: 3
  external:
    addressTemplate: "kap-{ordinal}.example.com:{port}"
  influxdb:
    - name: main
      urls: ["http://influxdb.example.com:8086"]
      credentialsSecretRef: {name: influxdb}
