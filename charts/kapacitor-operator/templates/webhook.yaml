{{- with include "operator.webhook" . }}
# The operator creates the certificate and fills in caBundle.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: {{ . }}
  labels:
    {{- include "operator.labels" $ | nindent 4 }}
webhooks:
  - name: definitions.kapacitor.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    # If the webhook is unavailable, errors still appear in the resource's status.
    failurePolicy: Ignore
    timeoutSeconds: 3
    clientConfig:
      service:
        name: {{ . }}
        namespace: {{ $.Release.Namespace }}
        path: /validate
    rules:
      - apiGroups: [kapacitor.dev]
        apiVersions: [v1alpha1]
        operations: [CREATE, UPDATE]
        resources: [kapacitortasks, kapacitortemplates, kapacitorhandlers, kapacitorinhibitions]
    {{- with $.Values.watchNamespaces }}
    namespaceSelector:
      matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: In, values: {{ toJson . }}}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ . }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "operator.labels" $ | nindent 4 }}
spec:
  selector:
    {{- include "operator.selector" $ | nindent 4 }}
  ports:
    - {name: webhook, port: 443, targetPort: webhook}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ . }}
  labels:
    {{- include "operator.labels" $ | nindent 4 }}
rules:
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingwebhookconfigurations]
    resourceNames: [{{ . }}]
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ . }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "operator.labels" $ | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ . }}]
    verbs: [get]
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
{{- $name := . }}
{{- range $kind := list "ClusterRole" "Role" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  name: {{ $name }}
  {{- if eq $kind "Role" }}
  namespace: {{ $.Release.Namespace }}
  {{- end }}
  labels:
    {{- include "operator.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $kind }}
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ include "operator.name" $ }}
    namespace: {{ $.Release.Namespace }}
{{- end }}
{{- end }}
