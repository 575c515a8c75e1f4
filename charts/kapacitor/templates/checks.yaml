{{- /* Validates string formats here, because a pattern in values.schema.json would only show the
       regular expression as its error message. */}}
{{- $v := .Values }}
{{- $urls := dict "externalUrl" $v.externalUrl "prometheusRule.runbookUrl" $v.prometheusRule.runbookUrl }}
{{- range $n, $url := $v.influxdb.urls }}{{ $_ := set $urls (printf "influxdb.urls[%d]" $n) $url }}{{ end }}
{{- range $name, $url := $urls }}
{{- if and $url (not (regexMatch "^https?://." $url)) }}
{{- fail (printf "%s must be a URL that begins with http:// or https://" $name) }}
{{- end }}
{{- end }}
{{- if and $v.image.digest (not (regexMatch "^sha256:[0-9a-f]{64}$" $v.image.digest)) }}
{{- fail "image.digest must be sha256: followed by 64 lowercase hexadecimal digits" }}
{{- end }}
{{- if not (regexMatch "^[-._a-zA-Z0-9]+$" $v.influxdb.name) }}
{{- fail "influxdb.name must contain only letters, digits, '-', '_' and '.'" }}
{{- end }}
{{- range $kind := list "templates" "tasks" "handlers" "inhibitions" }}
{{- range $file, $_ := get $v.load $kind | default dict }}
{{- if not (regexMatch "^[-._a-zA-Z0-9]+$" $file) }}
{{- fail (printf "load.%s: %q must be a file name without a directory, and contain only letters, digits, '-', '_' and '.'" $kind $file) }}
{{- end }}
{{- end }}
{{- end }}
