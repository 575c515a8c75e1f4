{{- if .Values.telegraf.enabled }}
{{- if and .Values.influxdb.urls .Values.influxdb.existingSecret (not .Values.telegraf.influxdbSecret) }}
{{- fail "influxdb.existingSecret is set, so Telegraf needs InfluxDB credentials too: set telegraf.influxdbSecret to a Secret for a user that can only write to telegraf.database" }}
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
  # The kubernetes-inventory-down rule fires if this pod stays down.
  replicas: 1
  selector:
    matchLabels:
      {{- include "kapacitor.telegraf.selector" $telegraf | nindent 6 }}
  template:
    {{- include "kapacitor.telegraf.pod" $telegraf | nindent 4 }}
{{- end }}
