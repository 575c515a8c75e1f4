# `spec` overrides the other values.
podDisruptionBudget: {enabled: false}
networkPolicy: {enabled: false}
extraConfig: |
  [logging]
  level = "DEBUG"
env: [{name: KAPACITOR_HTTP_LOG_ENABLED, value: "false"}]
envFrom: [{secretRef: {name: more}}]
spec:
  replicas: 4
  allowExec: true
  external: {addressTemplate: "kap-{ordinal}.example.com:{port}"}
