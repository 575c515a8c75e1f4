{{- /* With watchNamespaces, a Role in each namespace replaces the ClusterRole. */}}
{{- $kind := ternary "Role" "ClusterRole" (gt (len .Values.watchNamespaces) 0) }}
{{- range .Values.watchNamespaces | default (list "") }}
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata:
  name: {{ include "operator.name" $ }}
  {{- with . }}
  namespace: {{ . }}
  {{- end }}
  labels:
    {{- include "operator.labels" $ | nindent 4 }}
rules:
  {{- tpl ($.Files.Get "files/rights.yaml") $ | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  name: {{ include "operator.name" $ }}
  {{- with . }}
  namespace: {{ . }}
  {{- end }}
  labels:
    {{- include "operator.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $kind }}
  name: {{ include "operator.name" $ }}
subjects:
  - kind: ServiceAccount
    name: {{ include "operator.name" $ }}
    namespace: {{ $.Release.Namespace }}
---
{{- end }}
# The lease for leader election.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "operator.name" . }}-lease
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "operator.name" . }}-lease
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "operator.name" . }}-lease
subjects:
  - kind: ServiceAccount
    name: {{ include "operator.name" . }}
    namespace: {{ .Release.Namespace }}
