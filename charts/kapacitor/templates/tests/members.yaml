{{- $authority := include "kapacitor.authority" . }}
# `helm test` checks that another pod can reach a member, and that this member is ready. To check
# the whole cluster, use `kubectl get kc`.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "kapacitor.name" . }}-test
  namespace: {{ .Release.Namespace }}
  labels:
    app.kubernetes.io/name: kapacitor-test
    app.kubernetes.io/instance: {{ include "kapacitor.name" . }}
    app.kubernetes.io/managed-by: kapacitor-operator
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  {{- if not .Values.test.image }}
  # The chart doesn't know the operator's memberImage, so the operator sets this pod's image to the
  # members' image and then removes this gate.
  schedulingGates:
    - name: kapacitor.dev/member-image
  {{- end }}
  {{- with pick (dig "podTemplate" "spec" dict (include "kapacitor.spec" . | fromYaml)) "nodeSelector" "tolerations" }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  {{- with .Values.imagePullSecrets }}
  imagePullSecrets:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  securityContext:
    runAsNonRoot: true
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: kapacitorctl
      image: {{ include "kapacitor.testImage" . | quote }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      command: [/usr/bin/kapacitorctl]
      {{- if $authority }}
      args: [-url, "https://{{ include "kapacitor.firstMember" . }}:9092", -caCert, /tls/ca.crt, health]
      volumeMounts:
        - name: authority
          mountPath: /tls
          readOnly: true
      {{- else }}
      args: [-url, "http://{{ include "kapacitor.name" . }}:9092", health]
      {{- end }}
      resources:
        requests:
          cpu: 10m
          memory: 16Mi
        limits:
          memory: 64Mi
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
  {{- if $authority }}
  volumes:
    - name: authority
      secret:
        secretName: {{ $authority }}
        items: [{key: ca.crt, path: ca.crt}]
  {{- end }}
