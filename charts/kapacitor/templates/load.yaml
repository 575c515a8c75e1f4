{{- range $kind := list "templates" "tasks" "handlers" "inhibitions" }}
{{- with get $.Values.load $kind }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "kapacitor.name" $ }}-{{ $kind }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "kapacitor.labels" $ | nindent 4 }}
data:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
