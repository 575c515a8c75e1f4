{{- /* Extends the built-in view, edit and admin roles. By default, these ClusterRoles are not
       created if watchNamespaces is set. */}}
{{- $enabled := .Values.aggregateRoles }}
{{- if kindIs "invalid" $enabled }}{{ $enabled = empty .Values.watchNamespaces }}{{ end }}
{{- if $enabled }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "operator.name" . }}-view
  labels:
    {{- include "operator.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-view: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [kapacitor.dev]
    resources: [kapacitorclusters, kapacitorclusters/status, kapacitorclusters/scale]
    verbs: [get, list, watch]
  - apiGroups: [kapacitor.dev]
    resources: [kapacitortasks, kapacitortemplates, kapacitorhandlers, kapacitorinhibitions]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "operator.name" . }}-edit
  labels:
    {{- include "operator.labels" . | nindent 4 }}
    {{- if not .Values.allowUnsafePods }}
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
    {{- end }}
rules:
  - apiGroups: [kapacitor.dev]
    resources: [kapacitorclusters]
    verbs: [create, update, patch, delete, deletecollection]
  - apiGroups: [kapacitor.dev]
    resources: [kapacitorclusters/scale]
    verbs: [update, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "operator.name" . }}-edit-tasks
  labels:
    {{- include "operator.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [kapacitor.dev]
    resources: [kapacitortasks, kapacitortemplates, kapacitorhandlers, kapacitorinhibitions]
    verbs: [get, list, watch, create, update, patch, delete, deletecollection]
{{- end }}
