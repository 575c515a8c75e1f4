apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorCluster
metadata: {name: demo}
spec:
  replicas: 3
