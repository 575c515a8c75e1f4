crds: {keep: false}
image: {repository: registry.example.com/kapacitor-operator, digest: "sha256:0123456789012345678901234567890123456789012345678901234567890123"}
memberImage: {repository: registry.example.com/kapacitord, tag: "2"}
imagePullSecrets: [{name: login}]
logLevel: debug
podAnnotations: {a: b}
nodeSelector: {kubernetes.io/os: linux}
tolerations: [{key: control, operator: Exists}]
networkPolicy: {enabled: true, peers: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]}
sharedClusterNamespaces: [monitoring]
env: [{name: NO_PROXY, value: .svc}]
podLabels: {team: ops, app.kubernetes.io/name: ignored}
priorityClassName: high
topologySpreadConstraints: [{topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway}]
podSecurityContext: {runAsUser: 20000}
securityContext: {runAsGroup: 20000}
