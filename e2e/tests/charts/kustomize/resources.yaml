apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorCluster
metadata: {name: demo}
spec:
  cluster: {keysSecretRef: {name: old-secret, key: a}}
  env: &env
    - {name: A, value: plain}
    - {name: B, valueFrom: {secretKeyRef: {name: old-secret, key: a}}}
    - {name: C, valueFrom: {configMapKeyRef: {name: old-map, key: a}}}
  envFrom: &envFrom [{secretRef: {name: old-secret}}, {configMapRef: {name: old-map}}]
  http:
    adminKeySecretRef: {name: old-secret}
    usersSecretRef: {name: old-secret}
    writeTokenSecretRef: {name: old-secret}
  imagePullSecrets: [{name: old-secret}]
  influxdb:
    - name: main
      credentialsSecretRef: {name: old-secret}
      tls: {caSecretRef: {name: old-secret}, clientSecretRef: {name: old-secret}}
  load: [{kind: tasks, configMapRef: {name: old-map}}]
  monitoring: {podMonitor: {loginSecretRef: {name: old-secret}}}
  storage: {storageClassName: old-class}
  tls:
    api: {secretName: old-secret, caSecretName: old-secret}
    certManager: {issuerRef: {name: old-issuer}}
  trustedCA: {name: old-map}
  podTemplate:
    spec:
      serviceAccountName: old-account
      priorityClassName: old-priority
      imagePullSecrets: [{name: old-secret}]
      containers: [{name: a, env: *env, envFrom: *envFrom}]
      initContainers: [{name: b, env: *env, envFrom: *envFrom}]
      volumes:
        - {name: a, secret: {secretName: old-secret}}
        - {name: b, configMap: {name: old-map}}
        - {name: c, projected: {sources: [{secret: {name: old-secret}}, {configMap: {name: old-map}}]}}
        - {name: d, persistentVolumeClaim: {claimName: old-claim}}
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorTask
metadata: {name: cpu}
spec: {template: old-template}
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorHandler
metadata: {name: secret-url}
spec: {topic: cpu, kind: slack, secretName: old-secret, options: {url: {secretKeyRef: {key: url}}}}
---
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorHandler
metadata: {name: plain-url}
spec: {topic: cpu, kind: post, options: {url: "http://hook"}}
---
{apiVersion: kapacitor.dev/v1alpha1, kind: KapacitorTemplate, metadata: {name: old-template}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: old-account}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: old-claim}}
---
{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: old-priority}}
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: old-class}}
---
{apiVersion: cert-manager.io/v1, kind: Issuer, metadata: {name: old-issuer}}
