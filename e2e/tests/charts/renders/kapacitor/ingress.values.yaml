# TLS ends at the ingress controller.
externalUrl: https://kapacitor.example.com/
ingress:
  enabled: true
  className: nginx
  tlsSecretName: page
  labels: {team: ops}
  annotations: {cert-manager.io/cluster-issuer: letsencrypt}
service: {type: NodePort, annotations: {a: b}}
