{{- if .Values.dashboard.enabled }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "kapacitor.name" . }}-dashboard
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "kapacitor.labels" . | nindent 4 }}
    {{- with .Values.dashboard.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
data:
  kapacitor-cluster.json: |
    {{- .Files.Get "files/dashboard.json" | nindent 4 }}
  kapacitor-alerts.json: |
    {{- .Files.Get "files/alerts-dashboard.json" | nindent 4 }}
{{- end }}
