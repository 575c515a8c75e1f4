image:
  # Image of the operator, without tag.
  repository: localhost/kapacitor-operator
  # Tag; empty: the chart's appVersion.
  tag: ""
  # sha256:…; wins over the tag.
  digest: ""
  # When to pull: Always, IfNotPresent or Never.
  pullPolicy: IfNotPresent

memberImage:
  # Image for clusters that do not specify one, without tag. A change restarts their members.
  repository: localhost/kapacitord
  # Tag; empty: the chart's appVersion.
  tag: ""
  # Digest, sha256:…; it wins over the tag.
  digest: ""

# Number of operators. One works; if it fails, another takes over within 20 s.
replicas: 2

# Logins for the registry of the operator's image, such as [{name: login}].
imagePullSecrets: []

# Watch these namespaces only, with a Role in each of them. Empty: all, with a ClusterRole that
# amounts to cluster-admin.
watchNamespaces: []

# Namespaces whose clusters may select the tasks and handlers of other namespaces, and so receive
# their Secrets.
sharedClusterNamespaces: []

# Let kubectl apply refuse invalid tasks, templates and handlers. This creates a ClusterRole. null:
# true unless watchNamespaces is set.
webhook: null

# Allow a podTemplate with access to the node: privileged containers, host paths and namespaces,
# other ServiceAccounts.
allowUnsafePods: false

# Let the built-in role view read clusters, tasks, templates and handlers, and edit and admin change
# them (but not clusters if allowUnsafePods is set). null: true unless watchNamespaces is set.
aggregateRoles: null

rights:
  # Allow creating cert-manager Certificates, for clusters that set tls.certManager.
  certificates: false
  # Allow creating PodMonitors, for clusters that set monitoring.podMonitor.
  podMonitors: false

crds:
  # Install and upgrade the CRDs with the chart.
  install: true
  # Keep the CRDs, and with them all clusters and tasks, when the chart is uninstalled.
  keep: true

# Log level: error, warn, info, debug, trace.
logLevel: info

# Requests and limits of the operator.
resources:
  requests:
    cpu: 10m
    memory: 32Mi
  limits:
    memory: 128Mi

networkPolicy:
  # Allow traffic to the operator only on its health and metrics port, and on the webhook.
  enabled: false
  # Clients that may reach the health and metrics port; empty: all.
  peers: []

podDisruptionBudget:
  # Evict one operator at a time. A single operator has no budget.
  enabled: true

serviceMonitor:
  # Create a ServiceMonitor; needs Prometheus Operator.
  enabled: false
  # Labels by which Prometheus selects it.
  labels: {}
  # Time between scrapes.
  interval: 30s

prometheusRule:
  # Alerts about the operator and the clusters that it runs; needs Prometheus Operator.
  enabled: false
  # Names of alerts to leave out.
  disabled: []
  # URL of docs/alerts.md, such as https://git.example.com/kapacitor/docs/alerts.md: each alert gets
  # a runbook_url to its section.
  runbookUrl: ""
  # Labels by which Prometheus selects it.
  labels: {}

dashboard:
  # A ConfigMap with the dashboard of the operator, for Grafana's sidecar.
  enabled: false
  # Labels by which the sidecar selects it.
  labels:
    grafana_dashboard: "1"

# More variables of the operator, such as [{name: NO_PROXY, value: .svc}].
env: []

# Labels to add to the pod.
podLabels: {}
# Annotations of the pod.
podAnnotations: {}
# Node selector of the pod.
nodeSelector: {}
# Tolerations of the pod.
tolerations: []
# Affinity of the pod.
affinity: {}
# Spread constraints of the pod. Empty: the operators run on different nodes, if there are several.
topologySpreadConstraints: []
# Priority class of the pod.
priorityClassName: ""
# Security context of the pod. It names no user, so the image's 65532 applies, or the one that
# OpenShift assigns.
podSecurityContext:
  runAsNonRoot: true
  seccompProfile:
    type: RuntimeDefault
# Security context of the container.
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
