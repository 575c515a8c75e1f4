# Sealed, and reached by few.
cluster: {keysSecretRef: {name: gossip, key: keys}}
networkPolicy:
  peers:
    - podSelector: {matchLabels: {app: influxdb}}
    - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}
