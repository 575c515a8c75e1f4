{{- range $name, $spec := .Values.inhibitions }}
{{- if $spec }}
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorInhibition
metadata:
  name: {{ printf "%s-%s" (include "kapacitor.name" $) $name | quote }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "kapacitor.labels" $ | nindent 4 }}
spec:
  {{- toYaml $spec | nindent 2 }}
{{- end }}
{{- end }}
