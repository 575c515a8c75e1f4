# Name of the KapacitorCluster and of all that belongs to it; empty: the release's. At most 40
# characters of a-z, 0-9 and -, starting with a letter.
nameOverride: ""

# Number of members; 0 stops the cluster and keeps its data.
replicas: 3

# Stop all members without losing the number.
stopped: false

image:
  # Registry and name; empty: the operator's choice.
  repository: ""
  # Tag; empty: the operator's choice.
  tag: ""
  # sha256:…, in place of a tag; wins over it.
  digest: ""
  # Always, IfNotPresent or Never.
  pullPolicy: IfNotPresent

# Logins for the registry, such as [{name: login}].
imagePullSecrets: []

# The InfluxDB that points come from and that tasks use. Ignored without urls.
influxdb:
  # Addresses, used in turn, such as http://influxdb:8086.
  urls: []
  # Name used in scripts.
  name: main
  # Secret with the keys influxdb-user and influxdb-password, or influxdb-token.
  existingSecret: ""
  # Further fields of spec.influxdb[], such as subscriptions or tls.
  extra: {}

# More InfluxDBs, in the form of spec.influxdb[]. The one above stays the default.
moreInfluxdbs: []

# Files for the load directory of every member, by name.
load:
  # Tasks: NAME.tick, or YAML that makes a task of a template.
  tasks: {}
  # Templates: NAME.tick.
  templates: {}
  # Handlers of topics: NAME.yaml.
  handlers: {}
  # ConfigMaps that already exist, such as [{name: cpu-tasks, kind: tasks}].
  existing: []

# De-duplication: redundancy, delayPerMember, fullSyncInterval.
alert: {}

# Spreading tasks, and gossip: taskMembers, gossipMembers, gossipInterval, gossipSyncInterval, keysSecretRef.
cluster: {}

# Certificate of the HTTP API: api, as {secretName, caSecretName}. Its Secret holds tls.crt, tls.key and ca.crt.
# Or certManager, as {issuerRef: {name}}, which makes one.
tls: {}

# The HTTP API: authEnabled and usersSecretRef, to require a login; adminKeySecretRef.
http: {}

# Secret with the keys username and password (such as one of type kubernetes.io/basic-auth): the login of Prometheus
# and of `helm test` where http.authEnabled is set. Its user needs the permission read.
loginSecret: ""

# Further options of kapacitor.conf, TOML. No secrets: it is stored in a ConfigMap.
extraConfig: ""

# Variables of the members, such as [{name: KAPACITOR_LOGGING_LEVEL, value: DEBUG}].
env: []

# ConfigMaps and Secrets whose keys all become variables.
envFrom: []

# Requests and limits of each member; empty: the operator's default.
resources: {}

persistence:
  # Size of each member's volume; it may only grow.
  size: 8Gi
  # Storage class; empty: the cluster's default.
  storageClass: ""

# Labels and annotations to add to the pods, and a PodSpec to merge into theirs.
podTemplate: {}

podDisruptionBudget:
  # Evict one member at a time.
  enabled: true

networkPolicy:
  # Let only members reach each other's ports.
  enabled: true
  # Further clients that may reach the HTTP API; empty: all.
  peers: []

# Any other field of the KapacitorCluster's spec; overrides the values above.
spec: {}

podMonitor:
  # Have Prometheus Operator scrape the members; needs its PodMonitor, and rights.podMonitors in the chart of
  # the operator.
  enabled: false
  # Labels by which Prometheus selects it.
  labels: {}
  # Time between scrapes.
  interval: 30s

prometheusRule:
  # Alerts about the members, for Prometheus Operator; needs its PrometheusRule. One release with them
  # is enough for all clusters that a Prometheus watches.
  enabled: false
  # Names of alerts to leave out, such as [KapacitorDiskFailing].
  disabled: []
  # URL of docs/alerts.md, such as https://git.example.com/kapacitor/docs/alerts.md: each alert gets a runbook_url to its section.
  runbookUrl: ""
  # Labels by which Prometheus selects it.
  labels: {}

dashboard:
  # A ConfigMap with the dashboard of a cluster, for Grafana's sidecar.
  enabled: false
  # Labels by which the sidecar selects it.
  labels:
    grafana_dashboard: "1"

test:
  # Image with kapacitorctl, for `helm test`; empty: kapacitor/kapacitord and the chart's appVersion,
  # or the image above.
  image: ""
