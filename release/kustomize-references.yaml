# Tells Kustomize where Kapacitor's resources name other objects, so that it updates these names for
# generators, namePrefix and nameSuffix. List this file under `configurations` in kustomization.yaml.
#
# The options of a handler are missing on purpose: a path such as spec/options/url/secretKeyRef/name
# fails the build for each handler whose url is a plain string. Name the Secret in spec.secretName.
nameReference:
  - kind: Secret
    fieldSpecs:
      - {kind: KapacitorHandler, path: spec/secretName}
      - {kind: KapacitorCluster, path: spec/cluster/keysSecretRef/name}
      - {kind: KapacitorCluster, path: spec/env/valueFrom/secretKeyRef/name}
      - {kind: KapacitorCluster, path: spec/envFrom/secretRef/name}
      - {kind: KapacitorCluster, path: spec/http/adminKeySecretRef/name}
      - {kind: KapacitorCluster, path: spec/http/usersSecretRef/name}
      - {kind: KapacitorCluster, path: spec/http/writeTokenSecretRef/name}
      - {kind: KapacitorCluster, path: spec/imagePullSecrets/name}
      - {kind: KapacitorCluster, path: spec/influxdb/credentialsSecretRef/name}
      - {kind: KapacitorCluster, path: spec/influxdb/tls/caSecretRef/name}
      - {kind: KapacitorCluster, path: spec/influxdb/tls/clientSecretRef/name}
      - {kind: KapacitorCluster, path: spec/monitoring/podMonitor/loginSecretRef/name}
      - {kind: KapacitorCluster, path: spec/tls/api/caSecretName}
      - {kind: KapacitorCluster, path: spec/tls/api/secretName}
      - {kind: KapacitorCluster, path: spec/podTemplate/spec/containers/env/valueFrom/secretKeyRef/name}
      - {kind: KapacitorCluster, path: spec/podTemplate/spec/containers/envFrom/secretRef/name}
      - {kind: KapacitorCluster, path: spec/podTemplate/spec/initContainers/env/valueFrom/secretKeyRef/name}
      - {kind: KapacitorCluster, path: spec/podTemplate/spec/initContainers/envFrom/secretRef/name}
      - {kind: KapacitorCluster, path: spec/podTemplate/spec/imagePullSecrets/name}
      - {kind: KapacitorCluster, path: spec/podTemplate/spec/volumes/secret/secretName}
      - {kind: KapacitorCluster, path: spec/podTemplate/spec/volumes/projected/sources/secret/name}
  - kind: ConfigMap
    fieldSpecs:
      - {kind: KapacitorCluster, path: spec/env/valueFrom/configMapKeyRef/name}
      - {kind: KapacitorCluster, path: spec/envFrom/configMapRef/name}
      - {kind: KapacitorCluster, path: spec/load/configMapRef/name}
      - {kind: KapacitorCluster, path: spec/trustedCA/name}
      - {kind: KapacitorCluster, path: spec/podTemplate/spec/containers/env/valueFrom/configMapKeyRef/name}
      - {kind: KapacitorCluster, path: spec/podTemplate/spec/containers/envFrom/configMapRef/name}
      - {kind: KapacitorCluster, path: spec/podTemplate/spec/initContainers/env/valueFrom/configMapKeyRef/name}
      - {kind: KapacitorCluster, path: spec/podTemplate/spec/initContainers/envFrom/configMapRef/name}
      - {kind: KapacitorCluster, path: spec/podTemplate/spec/volumes/configMap/name}
      - {kind: KapacitorCluster, path: spec/podTemplate/spec/volumes/projected/sources/configMap/name}
  - kind: KapacitorTemplate
    fieldSpecs:
      - {kind: KapacitorTask, path: spec/template}
  - kind: ServiceAccount
    fieldSpecs:
      - {kind: KapacitorCluster, path: spec/podTemplate/spec/serviceAccountName}
  - kind: PersistentVolumeClaim
    fieldSpecs:
      - {kind: KapacitorCluster, path: spec/podTemplate/spec/volumes/persistentVolumeClaim/claimName}
  - kind: PriorityClass
    fieldSpecs:
      - {kind: KapacitorCluster, path: spec/podTemplate/spec/priorityClassName}
  - kind: StorageClass
    fieldSpecs:
      - {kind: KapacitorCluster, path: spec/storage/storageClassName}
  - kind: Issuer
    fieldSpecs:
      - {kind: KapacitorCluster, path: spec/tls/certManager/issuerRef/name}
  - kind: ClusterIssuer
    fieldSpecs:
      - {kind: KapacitorCluster, path: spec/tls/certManager/issuerRef/name}
