tls:
  api: {secretName: demo-api, caSecretName: authority}
spec: {clusterDomain: k8s.example.com}
podMonitor: {enabled: true}
