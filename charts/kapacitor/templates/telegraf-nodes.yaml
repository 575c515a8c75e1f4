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
  # A node keeps its old pod until the new one has started, so it isn't reported as down if the new
  # one has to wait for an image or a Secret.
  updateStrategy:
    rollingUpdate: {maxSurge: 10%, maxUnavailable: 0}
  selector:
    matchLabels:
      {{- include "kapacitor.telegraf.selector" $telegraf | nindent 6 }}
  template:
    {{- include "kapacitor.telegraf.pod" $telegraf | nindent 4 }}
{{- end }}
