{{- if .Values.telegraf.enabled }}
{{- if and (include "kapacitor.asksLogin" .) (not .Values.telegraf.loginSecret) }}
{{- fail "with http.authEnabled, Telegraf needs a user with the permission write_points: name its Secret in telegraf.loginSecret" }}
{{- end }}
{{- $rules := list }}
{{- range $group, $resources := dict "" (list "nodes" "persistentvolumeclaims" "pods") "apps" (list "daemonsets" "deployments" "statefulsets") "batch" (list "jobs") }}
{{- $rules = append $rules (dict "apiGroups" (list $group) "resources" $resources "verbs" (list "list")) }}
{{- end }}
{{- $telegraf := merge (dict "role" "inventory" "rules" $rules "placement" .Values.telegraf) . }}
{{ include "kapacitor.telegraf.objects" $telegraf }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "kapacitor.telegraf.name" $telegraf }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "kapacitor.labels" . | nindent 4 }}
spec:
  # The rule kubernetes-inventory-down pages if this pod stays away.
  replicas: 1
  selector:
    matchLabels:
      {{- include "kapacitor.telegraf.selector" $telegraf | nindent 6 }}
  template:
    {{- include "kapacitor.telegraf.pod" $telegraf | nindent 4 }}
{{- end }}
