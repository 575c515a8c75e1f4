# `podTemplate` overrides the other values for pods.
podLabels: {team: ops, tier: low}
podAnnotations: {a: b}
nodeSelector: {kubernetes.io/os: linux}
tolerations: [{key: monitoring, operator: Exists}]
antiAffinity: Required
affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, preference: {matchExpressions: [{key: ssd, operator: Exists}]}}]}}
topologySpreadConstraints: [{topologyKey: rack, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway}]
priorityClassName: high
podSecurityContext: {runAsUser: 20000}
podTemplate: {metadata: {labels: {tier: high}}, spec: {dnsPolicy: ClusterFirst}}
test: {image: "registry.example.com/kapacitord:2"}
