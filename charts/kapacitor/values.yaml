# Name of the KapacitorCluster and its related resources. Defaults to the release name. It must be
# at most 40 characters, contain only a-z, 0-9 and '-', and start with a letter.
nameOverride: ""

# Number of members. 0 stops the cluster and keeps its data. If null, the cluster starts with 3
# members, and upgrades keep whatever you set with `kubectl scale`.
replicas: null

# Stop all members, but keep the replica count.
stopped: false

image:
  # Image repository. If empty, the operator's default is used.
  repository: ""
  # Image tag. If empty, the operator's default is used.
  tag: ""
  # Image digest (sha256:…). Takes precedence over the tag.
  digest: ""
  # Image pull policy: Always, IfNotPresent or Never.
  pullPolicy: IfNotPresent

# Image pull secrets, such as [{name: registry-credentials}].
imagePullSecrets: []

# The InfluxDB that sends points to the cluster, and that tasks use. Ignored if urls is empty.
influxdb:
  # InfluxDB URLs, such as http://influxdb:8086. If one fails, the next is used.
  urls: []
  # Name that scripts use to refer to this InfluxDB.
  name: main
  # Secret with the keys influxdb-user and influxdb-password, or influxdb-token.
  existingSecret: ""
  # Additional spec.influxdb[] fields, such as subscriptions or tls.
  extra: {}

# Additional InfluxDB connections, in the same format as spec.influxdb[]. The one above remains the
# default.
moreInfluxdbs: []

telegraf:
  # Deploy Telegraf to send the state of nodes, workloads, pods and volume claims to the members and
  # to influxdb.urls. It gets permission to list those resources in all namespaces.
  enabled: false
  # Telegraf image.
  image: docker.io/library/telegraf:1.37
  # Collection interval. The built-in rules need 1m or less.
  interval: 30s
  # Name of this Kubernetes cluster, such as production. It is added to points and alerts as the
  # `cluster` tag.
  cluster: ""
  # Database to write to. If several Kubernetes clusters share an InfluxDB, give each its own
  # database.
  database: kubernetes
  # Secret with the keys username and password, for a user with the write_points permission.
  # If empty, Telegraf uses the cluster's write token.
  loginSecret: ""
  # Secret with Telegraf's own InfluxDB credentials, which only need to write to its database. It has
  # the same keys as influxdb.existingSecret. Required if that is set.
  influxdbSecret: ""
  # Extra telegraf.conf content, such as an [[inputs.http_response]] section for the http-down rule.
  extraConfig: ""
  # Resource requests and limits. Telegraf holds the full list of pods in memory during each
  # collection.
  resources: {requests: {cpu: 20m, memory: 128Mi}, limits: {memory: 1Gi}}
  # Node selector for the Telegraf pod.
  nodeSelector: {}
  # Tolerations for the Telegraf pod.
  tolerations: []
  nodes:
    # Also run Telegraf on every node, to collect CPU, memory, kubelet disk and volume usage. It
    # gets permission to read kubelet statistics.
    enabled: false
    # Resource requests and limits for each pod.
    resources: {requests: {cpu: 10m, memory: 64Mi}, limits: {memory: 256Mi}}
    # Node selector for the DaemonSet.
    nodeSelector: {kubernetes.io/os: linux}
    # Tolerations for the pods.
    tolerations: [{operator: Exists}]

library:
  # Install the rule library as KapacitorTemplates and KapacitorTasks. The rules read from
  # telegraf.database, or from the `telegraf` database if this chart's Telegraf is disabled.
  enabled: false
  # Overrides for vars, enabled or dbrps, by rule name, such as {kubernetes-deployment-down: {vars:
  # {hold: 2m}}}.
  rules: {}

handler:
  # Send alerts from the rule library and from Prometheus, and the cluster's own problems, to a
  # single URL.
  enabled: false
  # Handler kind: slack, post (JSON for any webhook), or any other kind with a url option, such as
  # discord.
  kind: slack
  # Secret with the receiver's URL in the `url` key.
  existingSecret: ""
  # Additional handler options, such as {channel: "#ops"}.
  options: {}
  # Grouping and reminder settings.
  notify: {group-by: [alertname], repeat: 4h}

# Inhibition rules by name, such as {node-down: {source: [alertname=NodeDown], target:
# [severity=warning], equal: [node]}}. Each becomes a KapacitorInhibition.
inhibitions: {}

# Files to add to every member's load directory, by file name.
load:
  # Task files: NAME.tick, or YAML that creates a task from a template.
  tasks: {}
  # Template files: NAME.tick.
  templates: {}
  # Topic handler files: NAME.yaml.
  handlers: {}
  # Inhibition rule files: NAME.yaml.
  inhibitions: {}
  # Existing ConfigMaps to load, such as [{name: cpu-tasks, kind: tasks}].
  existing: []

# Alert deduplication settings: redundancy, delayPerMember and fullSyncInterval.
alert: {}

# Task placement and gossip settings: taskMembers, gossipMembers, gossipInterval, gossipSyncInterval
# and keysSecretRef.
cluster: {}

# TLS for the HTTP API. To use an existing Secret with tls.crt, tls.key and ca.crt, set api to
# {secretName, caSecretName}. To have cert-manager issue a certificate, set certManager to
# {issuerRef: {name}}.
tls: {}

# HTTP API settings: authEnabled, usersSecretRef, writeTokenSecretRef and adminKeySecretRef. Set the
# first two to manage users in a Secret, and to require authentication for /metrics and port-forwards.
http: {}

# Secret with the keys username and password, such as a kubernetes.io/basic-auth Secret. Prometheus
# uses these credentials when http.authEnabled is set. The user needs the read permission.
loginSecret: ""

# Additional kapacitor.conf options, in TOML. Don't put secrets here, because they would be stored
# in a ConfigMap.
extraConfig: ""

# Environment variables for the members, such as [{name: KAPACITOR_LOGGING_LEVEL, value: DEBUG}].
env: []

# ConfigMaps and Secrets to populate environment variables from.
envFrom: []

# Resource requests and limits for each member. If empty, the operator's defaults are used.
resources: {}

persistence:
  # Size of each member's volume. Volumes can be expanded, but a smaller size only applies to new
  # ones.
  size: 8Gi
  # Storage class. If empty, the default class is used.
  storageClass: ""

# Labels to add to the pods.
podLabels: {}
# Annotations to add to the pods.
podAnnotations: {}
# Node selector for the pods.
nodeSelector: {}
# Tolerations for the pods.
tolerations: []
# Whether each member needs its own node: Preferred or Required. Required needs a node for each
# member, and volumes that can move between nodes.
antiAffinity: Preferred
# Affinity rules for the pods.
affinity: {}
# Topology spread constraints. If empty, pods are spread across zones and nodes where possible.
topologySpreadConstraints: []
# Priority class for the pods.
priorityClassName: ""
# Overrides for the pod security context. Pods run as user 65532, or as the user that OpenShift
# assigns.
podSecurityContext: {}
# Any other pod overrides, as metadata and spec to merge into the pod template. Takes precedence
# over the values above.
podTemplate: {}

# External URL of the web UI, such as https://kapacitor.example.com. Notifications link to this URL,
# and silences and acknowledgements are accepted on its hostname.
externalUrl: ""

# Client Service settings: type, labels, annotations, nodePort, externalTrafficPolicy,
# loadBalancerClass and loadBalancerSourceRanges.
service: {}

ingress:
  # Create an Ingress for the host and path in externalUrl. This exposes the web UI and the entire
  # HTTP API.
  enabled: false
  # Ingress class. If empty, the default class is used.
  className: ""
  # Secret with the TLS certificate, used if externalUrl starts with https. If empty, the ingress
  # controller's default certificate is used.
  tlsSecretName: ""
  # Labels to add.
  labels: {}
  # Annotations to add, such as {cert-manager.io/cluster-issuer: letsencrypt}.
  annotations: {}

httpRoute:
  # Create an HTTPRoute for the host and path in externalUrl. Requires the Gateway API.
  enabled: false
  # Gateways to attach the route to, such as [{name: public, namespace: gateways}].
  parentRefs: []
  # Labels to add.
  labels: {}
  # Annotations to add.
  annotations: {}

podDisruptionBudget:
  # Create a PodDisruptionBudget that allows one member to be evicted at a time.
  enabled: true

networkPolicy:
  # Create a NetworkPolicy that restricts the gossip and RPC ports to members.
  enabled: true
  # Other clients that may connect to the HTTP API, such as InfluxDB and the ingress controller. If
  # empty, all clients are allowed.
  peers: []

# Any other KapacitorCluster spec fields. Takes precedence over the values above.
spec: {}

podMonitor:
  # Create a PodMonitor to scrape the members. Requires Prometheus Operator, and rights.podMonitors
  # in the operator chart.
  enabled: false
  # Labels to add, so that Prometheus selects this resource.
  labels: {}
  # Scrape interval.
  interval: 30s

prometheusRule:
  # Create a PrometheusRule with alerts for the members. Requires Prometheus Operator. Enabling this
  # in one release covers every cluster that the same Prometheus monitors.
  enabled: false
  # Names of alerts to disable, such as [KapacitorDiskFailing].
  disabled: []
  # URL of docs/alerts.md, such as https://git.example.com/kapacitor/docs/alerts.md. If set, each
  # alert gets a runbook_url that links to its section.
  runbookUrl: ""
  # Labels to add, so that Prometheus selects this resource.
  labels: {}

dashboard:
  # Create a ConfigMap with the dashboards for the members and for alerts, for the Grafana sidecar to
  # load.
  enabled: false
  # Labels to add, so that the sidecar selects the ConfigMap.
  labels:
    grafana_dashboard: "1"

test:
  # Image for `helm test`, which must include kapacitorctl. Defaults to the members' image.
  image: ""
