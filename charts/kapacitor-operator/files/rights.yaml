# The operator's RBAC rules. They let it run any pod and read any Secret wherever they apply, so in
# a ClusterRole they are equivalent to cluster-admin. Use watchNamespaces to restrict them.
# The clusters, and their finalizer.
- apiGroups: [kapacitor.dev]
  resources: [kapacitorclusters]
  verbs: [get, list, watch, patch]
- apiGroups: [kapacitor.dev]
  resources: [kapacitorclusters/status]
  verbs: [patch]
# Tasks, templates and handlers.
- apiGroups: [kapacitor.dev]
  resources: [kapacitortasks, kapacitortemplates, kapacitorhandlers, kapacitorinhibitions]
  verbs: [list, watch]
- apiGroups: [kapacitor.dev]
  resources: [kapacitortasks/status, kapacitortemplates/status, kapacitorhandlers/status, kapacitorinhibitions/status]
  verbs: [patch]
{{- if not .Values.watchNamespaces }}
# The labels that namespaceSelector matches.
- apiGroups: [""]
  resources: [namespaces]
  verbs: [list, watch]
{{- end }}
# A StatefulSet is deleted and recreated to expand volumes.
- apiGroups: [apps]
  resources: [statefulsets]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [services, configmaps, serviceaccounts]
  verbs: [get, create, patch]
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [get, create, patch, delete]
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs: [get, create, patch, delete]
# Pods are deleted to replace a member, or to update it. The pod of `helm test` is
# patched with the members' image.
- apiGroups: [""]
  resources: [pods]
  verbs: [get, list, watch, patch, delete]
# Claims are expanded, and are marked and deleted once their member has handed over.
- apiGroups: [""]
  resources: [persistentvolumeclaims]
  verbs: [get, list, patch, delete]
- apiGroups: [events.k8s.io]
  resources: [events]
  verbs: [create, patch]
# To quote why a pod can't be created or started.
- apiGroups: [""]
  resources: [events]
  verbs: [list]
# For the keys of a cluster, and the Secrets that clusters and handlers refer to.
- apiGroups: [""]
  resources: [secrets]
  verbs: [get, create]
{{- if .Values.rights.certificates }}
- apiGroups: [cert-manager.io]
  resources: [certificates]
  verbs: [get, create, patch, delete]
{{- end }}
{{- if .Values.rights.podMonitors }}
- apiGroups: [monitoring.coreos.com]
  resources: [podmonitors]
  verbs: [get, create, patch, delete]
{{- end }}
