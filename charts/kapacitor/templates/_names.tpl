{{- define "kapacitor.name" -}}
{{ .Values.nameOverride | default .Release.Name }}
{{- end }}

{{- define "kapacitor.labels" -}}
app.kubernetes.io/name: kapacitor-cluster
app.kubernetes.io/instance: {{ .Release.Name }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version }}
{{- end }}

{{- define "kapacitor.testImage" -}}
{{- if .Values.test.image }}{{ .Values.test.image }}
{{- else }}
{{- $repository := .Values.image.repository | default "localhost/kapacitord" }}
{{- if .Values.image.digest }}{{ $repository }}@{{ .Values.image.digest }}
{{- else }}{{ $repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}{{ end }}
{{- end }}
{{- end }}

{{- /* The name of the Secret that holds the HTTP API's CA certificate. Empty if TLS is off. */}}
{{- define "kapacitor.authority" -}}
{{- $tls := dig "tls" dict (include "kapacitor.spec" . | fromYaml) }}
{{- if $tls.api }}
{{- $tls.api.caSecretName | default $tls.api.secretName }}
{{- else if $tls.certManager }}
{{- include "kapacitor.name" . }}-tls
{{- end }}
{{- end }}

{{- /* Non-empty if the HTTP API requires authentication. */}}
{{- define "kapacitor.asksLogin" -}}
{{- if dig "http" "authEnabled" false (include "kapacitor.spec" . | fromYaml) }}true{{ end }}
{{- end }}

{{- /* The name of the Secret that holds the write token. */}}
{{- define "kapacitor.writeTokenSecret" -}}
{{- $generated := printf "%s-write-token" (include "kapacitor.name" .) }}
{{- dig "http" "writeTokenSecretRef" "name" $generated (include "kapacitor.spec" . | fromYaml) }}
{{- end }}

{{- /* The first member's hostname. The members' certificate might not cover the Service name. */}}
{{- define "kapacitor.firstMember" -}}
{{- $name := include "kapacitor.name" . }}
{{- $domain := .Values.spec.clusterDomain | default "cluster.local" }}
{{- printf "%s-0.%s-members.%s.svc.%s" $name $name .Release.Namespace $domain }}
{{- end }}

{{- /* The parts of externalUrl, as a map: scheme, hostname, and path (without a trailing
       slash). */}}
{{- define "kapacitor.externalUrl" -}}
{{- $url := (include "kapacitor.spec" . | fromYaml).externalUrl }}
{{- $url = required "externalUrl is required when ingress or httpRoute is enabled" $url }}
{{- trimSuffix "/" $url | urlParse | toYaml }}
{{- end }}

{{- /* The pod template, built from the pod-related values. `podTemplate` overrides them. */}}
{{- define "kapacitor.podTemplate" -}}
{{- $v := .Values }}
{{- $template := deepCopy $v.podTemplate }}
{{- range $field, $value := dict "labels" $v.podLabels "annotations" $v.podAnnotations }}
{{- with $value }}{{ $_ := merge $template (dict "metadata" (dict $field .)) }}{{ end }}
{{- end }}
{{- $fields := pick $v "nodeSelector" "tolerations" "affinity" "topologySpreadConstraints" "priorityClassName" }}
{{- range $field, $value := set $fields "securityContext" $v.podSecurityContext }}
{{- with $value }}{{ $_ := merge $template (dict "spec" (dict $field .)) }}{{ end }}
{{- end }}
{{- toYaml $template }}
{{- end }}

{{- /* The KapacitorCluster spec, built from the values. `spec` overrides them. Empty values are
       omitted, so the operator's defaults apply. */}}
{{- define "kapacitor.spec" -}}
{{- $v := .Values }}
{{- $name := include "kapacitor.name" . }}
{{- $spec := dict }}
{{- if not (kindIs "invalid" $v.replicas) }}{{ $_ := set $spec "replicas" (int $v.replicas) }}{{ end }}
{{- if $v.stopped }}{{ $_ := set $spec "stopped" true }}{{ end }}
{{- if eq (toString $v.antiAffinity) "Required" }}{{ $_ := set $spec "antiAffinity" "Required" }}{{ end }}
{{- $image := dict }}
{{- with $v.image.repository }}{{ $_ := set $image "repository" . }}{{ end }}
{{- if $v.image.digest }}{{ $_ := set $image "digest" $v.image.digest }}
{{- else if $v.image.tag }}{{ $_ := set $image "tag" $v.image.tag }}{{ end }}
{{- if ne $v.image.pullPolicy "IfNotPresent" }}{{ $_ := set $image "pullPolicy" $v.image.pullPolicy }}{{ end }}
{{- if $image }}{{ $_ := set $spec "image" $image }}{{ end }}
{{- $influxdbs := list }}
{{- if $v.influxdb.urls }}
{{- $one := dict "name" $v.influxdb.name "urls" $v.influxdb.urls "default" true }}
{{- with $v.influxdb.existingSecret }}{{ $_ := set $one "credentialsSecretRef" (dict "name" .) }}{{ end }}
{{- /* Telegraf writes directly to the members, so a subscription would duplicate every point. */}}
{{- if $v.telegraf.enabled }}{{ $_ := set $one "excludedSubscriptions" (dict $v.telegraf.database (list "autogen")) }}{{ end }}
{{- $influxdbs = append $influxdbs (mergeOverwrite $one (deepCopy $v.influxdb.extra)) }}
{{- end }}
{{- with concat $influxdbs $v.moreInfluxdbs }}{{ $_ := set $spec "influxdb" . }}{{ end }}
{{- $load := list }}
{{- range $kind := list "templates" "tasks" "handlers" "inhibitions" }}
{{- if get $v.load $kind }}
{{- $load = append $load (dict "configMapRef" (dict "name" (printf "%s-%s" $name $kind)) "kind" $kind) }}
{{- end }}
{{- end }}
{{- range $v.load.existing }}
{{- $load = append $load (dict "configMapRef" (dict "name" .name) "kind" .kind) }}
{{- end }}
{{- with $load }}{{ $_ := set $spec "load" . }}{{ end }}
{{- range $field := list "imagePullSecrets" "alert" "cluster" "tls" "http" "extraConfig" "env" "envFrom" "resources" "externalUrl" "service" }}
{{- with get $v $field }}{{ $_ := set $spec $field . }}{{ end }}
{{- end }}
{{- with include "kapacitor.podTemplate" . | fromYaml }}{{ $_ := set $spec "podTemplate" . }}{{ end }}
{{- $storage := dict "size" $v.persistence.size }}
{{- with $v.persistence.storageClass }}{{ $_ := set $storage "storageClassName" . }}{{ end }}
{{- $_ := set $spec "storage" $storage }}
{{- $_ := set $spec "podDisruptionBudget" (dict "enabled" $v.podDisruptionBudget.enabled) }}
{{- $policy := dict "enabled" $v.networkPolicy.enabled }}
{{- with $v.networkPolicy.peers }}
{{- $test := dict "app.kubernetes.io/name" "kapacitor-test" "app.kubernetes.io/instance" $name }}
{{- $peers := append . (dict "podSelector" (dict "matchLabels" $test)) }}
{{- if $v.telegraf.enabled }}
{{- $telegraf := dict "app.kubernetes.io/name" "kapacitor-telegraf" "app.kubernetes.io/instance" $name }}
{{- $peers = append $peers (dict "podSelector" (dict "matchLabels" $telegraf)) }}
{{- end }}
{{- $_ := set $policy "peers" $peers }}
{{- end }}
{{- $_ := set $spec "networkPolicy" $policy }}
{{- with $v.podMonitor }}
{{- if .enabled }}
{{- $monitor := dict "enabled" true "interval" .interval }}
{{- with .labels }}{{ $_ := set $monitor "labels" . }}{{ end }}
{{- with $v.loginSecret }}{{ $_ := set $monitor "loginSecretRef" (dict "name" .) }}{{ end }}
{{- $_ := set $spec "monitoring" (dict "podMonitor" $monitor) }}
{{- end }}
{{- end }}
{{- mergeOverwrite $spec (deepCopy $v.spec) | toYaml }}
{{- end }}
