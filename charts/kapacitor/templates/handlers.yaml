{{- with .Values.handler }}
{{- if .enabled }}
{{- $secret := required "handler.existingSecret must name a Secret with the key url" .existingSecret }}
{{- $url := dict "secretKeyRef" (dict "name" $secret "key" "url") }}
{{- $options := merge (dict "url" $url) .options }}
{{- /* The library raises its alerts in `alerts`, and members their own problems in `kapacitor`. */}}
{{- range $suffix, $topic := dict "alerts" "alerts" "problems" "kapacitor" }}
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorHandler
metadata:
  name: {{ include "kapacitor.name" $ }}-{{ $suffix }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "kapacitor.labels" $ | nindent 4 }}
spec:
  topic: {{ $topic }}
  kind: {{ $.Values.handler.kind }}
  options:
    {{- toYaml $options | nindent 4 }}
  notify:
    {{- toYaml $.Values.handler.notify | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}
