{{- /* These templates take the chart's context plus a `role` key: inventory or nodes. */}}

{{- define "kapacitor.telegraf.name" -}}
{{ include "kapacitor.name" . }}-telegraf{{ if eq .role "nodes" }}-nodes{{ end }}
{{- end }}

{{- define "kapacitor.telegraf.selector" -}}
app.kubernetes.io/name: kapacitor-telegraf
app.kubernetes.io/instance: {{ include "kapacitor.name" . }}
app.kubernetes.io/component: {{ .role }}
{{- end }}

{{- define "kapacitor.telegraf.config" -}}
{{ tpl (.Files.Get "files/telegraf-agent.conf") . }}
{{ .Files.Get (printf "files/telegraf-%s.conf" .role) }}
{{- if eq .role "inventory" }}
{{ .Values.telegraf.extraConfig }}
{{- end }}
{{- end }}

{{- /* The certificate Secrets, as a map from a directory under /etc to the Secret's name and
       keys. */}}
{{- define "kapacitor.telegraf.certificates" -}}
{{- with include "kapacitor.authority" . }}
kapacitor: {secret: {{ quote . }}, keys: [ca.crt]}
{{- end }}
{{- if .Values.influxdb.urls }}
{{- with dig "tls" "caSecretRef" "name" "" .Values.influxdb.extra }}
influxdb-ca: {secret: {{ quote . }}, keys: [ca.crt]}
{{- end }}
{{- with dig "tls" "clientSecretRef" "name" "" .Values.influxdb.extra }}
influxdb-client: {secret: {{ quote . }}, keys: [tls.crt, tls.key]}
{{- end }}
{{- end }}
{{- end }}

{{- /* The ServiceAccount, its cluster-wide permissions (`rules`), and the configuration. */}}
{{- define "kapacitor.telegraf.objects" -}}
{{- $name := include "kapacitor.telegraf.name" . -}}
{{- $labels := include "kapacitor.labels" . -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ .Release.Namespace }}:{{ $name }}
  labels:
    {{- $labels | nindent 4 }}
rules:
  {{- toYaml .rules | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ .Release.Namespace }}:{{ $name }}
  labels:
    {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ .Release.Namespace }}:{{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ .Release.Namespace }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
data:
  telegraf.conf: |
    {{- include "kapacitor.telegraf.config" . | trim | nindent 4 }}
{{- end }}

{{- /* The pod template. `placement` holds the resources, node selector and tolerations. */}}
{{- define "kapacitor.telegraf.pod" -}}
{{- $name := include "kapacitor.telegraf.name" . -}}
{{- $certificates := include "kapacitor.telegraf.certificates" . | fromYaml -}}
{{- $influxdbSecret := and .Values.influxdb.urls .Values.telegraf.influxdbSecret -}}
metadata:
  labels:
    {{- include "kapacitor.telegraf.selector" . | nindent 4 }}
  annotations:
    kapacitor.dev/config: {{ include "kapacitor.telegraf.config" . | sha256sum }}
spec:
  serviceAccountName: {{ $name }}
  enableServiceLinks: false
  {{- with .Values.imagePullSecrets }}
  imagePullSecrets:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .placement.nodeSelector }}
  nodeSelector:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .placement.tolerations }}
  tolerations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  securityContext:
    runAsNonRoot: true
    {{- /* The image runs as root by default. OpenShift assigns its own UID and rejects others. */}}
    {{- if not (.Capabilities.APIVersions.Has "security.openshift.io/v1") }}
    runAsUser: 65532
    runAsGroup: 65532
    {{- end }}
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: telegraf
      image: {{ .Values.telegraf.image | quote }}
      command: [/usr/bin/telegraf, --strict-env-handling, --config, /etc/telegraf/telegraf.conf]
      env:
        {{- if eq .role "nodes" }}
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: NODE_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
        {{- end }}
        {{- with .Values.telegraf.loginSecret }}
        - {name: KAPACITOR_USERNAME, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: username}}}
        - {name: KAPACITOR_PASSWORD, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: password}}}
        {{- else }}
        {{- /* Not optional: a pod that started before the operator created the Secret would never
               get the token. The operator recognizes an up-to-date pod by this variable. */}}
        - name: KAPACITOR_WRITE_TOKEN
          valueFrom: {secretKeyRef: {name: {{ include "kapacitor.writeTokenSecret" . | quote }}, key: token}}
        {{- end }}
        {{- if $influxdbSecret }}
        {{- range list "user" "password" "token" }}
        - name: INFLUXDB_{{ upper . }}
          valueFrom: {secretKeyRef: {name: {{ quote $influxdbSecret }}, key: influxdb-{{ . }}, optional: true}}
        {{- end }}
        {{- end }}
      resources:
        {{- toYaml .placement.resources | nindent 8 }}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      volumeMounts:
        - {name: config, mountPath: /etc/telegraf, readOnly: true}
        {{- range $folder, $_ := $certificates }}
        - {name: {{ $folder }}, mountPath: /etc/{{ $folder }}, readOnly: true}
        {{- end }}
        {{- if eq .role "nodes" }}
        - {name: node-disk, mountPath: /var/lib/kubelet}
        {{- end }}
  volumes:
    - {name: config, configMap: {name: {{ $name }}}}
    {{- range $folder, $files := $certificates }}
    - name: {{ $folder }}
      secret:
        secretName: {{ quote $files.secret }}
        items:
          {{- range $files.keys }}
          - {key: {{ . }}, path: {{ . }}}
          {{- end }}
    {{- end }}
    {{- if eq .role "nodes" }}
    - {name: node-disk, emptyDir: {}}
    {{- end }}
{{- end }}
