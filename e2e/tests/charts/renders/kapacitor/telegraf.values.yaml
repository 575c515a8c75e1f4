# Telegraf with all that it must know of the cluster and of InfluxDB.
telegraf:
  enabled: true
  cluster: production
  loginSecret: telegraf
  influxdbSecret: influxdb-writer
  nodes: {enabled: true}
handler: {enabled: true, kind: post, existingSecret: receiver}
influxdb:
  urls: ["https://influxdb:8086"]
  existingSecret: influxdb
  extra: {tls: {caSecretRef: {name: influxdb-ca}}}
tls: {api: {secretName: api}}
http: {authEnabled: true, usersSecretRef: {name: people}}
networkPolicy: {peers: [{namespaceSelector: {matchLabels: {team: ops}}}]}
