{{- if and .Values.telegraf.enabled .Values.telegraf.nodes.enabled }}
{{- $rules := list (dict "apiGroups" (list "") "resources" (list "nodes/stats") "verbs" (list "get")) }}
{{- $telegraf := merge (dict "role" "nodes" "rules" $rules "placement" .Values.telegraf.nodes) . }}
{{ include "kapacitor.telegraf.objects" $telegraf }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ include "kapacitor.telegraf.name" $telegraf }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "kapacitor.labels" . | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "kapacitor.telegraf.selector" $telegraf | nindent 6 }}
  template:
    {{- include "kapacitor.telegraf.pod" $telegraf | nindent 4 }}
{{- end }}
