---
# Source: kapacitor-operator/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: demo-kapacitor-operator
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: kapacitor-operator
      app.kubernetes.io/instance: demo
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: health
          protocol: TCP
      from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
    # The API server is not a pod, so no selector can match it.
    - ports:
        - port: webhook
          protocol: TCP
---
# Source: kapacitor-operator/templates/budget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: demo-kapacitor-operator
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: kapacitor-operator
      app.kubernetes.io/instance: demo
---
# Source: kapacitor-operator/templates/serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: demo-kapacitor-operator
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
automountServiceAccountToken: false
---
# Source: kapacitor-operator/templates/crds.yaml
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kapacitorclusters.kapacitor.dev
spec: … # crds/
---
# Source: kapacitor-operator/templates/crds.yaml
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kapacitorhandlers.kapacitor.dev
spec: … # crds/
---
# Source: kapacitor-operator/templates/crds.yaml
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kapacitorinhibitions.kapacitor.dev
spec: … # crds/
---
# Source: kapacitor-operator/templates/crds.yaml
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kapacitortasks.kapacitor.dev
spec: … # crds/
---
# Source: kapacitor-operator/templates/crds.yaml
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kapacitortemplates.kapacitor.dev
spec: … # crds/
---
# Source: kapacitor-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: demo-kapacitor-operator
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
rules:
  # The operator's RBAC rules. They let it run any pod and read any Secret wherever they apply, so in
  # a ClusterRole they are equivalent to cluster-admin. Use watchNamespaces to restrict them.
  # The clusters, and their finalizer.
  - apiGroups: [kapacitor.dev]
    resources: [kapacitorclusters]
    verbs: [get, list, watch, patch]
  - apiGroups: [kapacitor.dev]
    resources: [kapacitorclusters/status]
    verbs: [patch]
  # Tasks, templates and handlers.
  - apiGroups: [kapacitor.dev]
    resources: [kapacitortasks, kapacitortemplates, kapacitorhandlers, kapacitorinhibitions]
    verbs: [list, watch]
  - apiGroups: [kapacitor.dev]
    resources: [kapacitortasks/status, kapacitortemplates/status, kapacitorhandlers/status, kapacitorinhibitions/status]
    verbs: [patch]
  # The labels that namespaceSelector matches.
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [list, watch]
  # A StatefulSet is deleted and recreated to expand volumes.
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [services, configmaps, serviceaccounts]
    verbs: [get, create, patch]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, create, patch, delete]
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [get, create, patch, delete]
  # Pods are deleted to replace a member, or to update it. The pod of `helm test` is
  # patched with the members' image.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch, patch, delete]
  # Claims are expanded, and are marked and deleted once their member has handed over.
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, list, patch, delete]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
  # To quote why a pod can't be created or started.
  - apiGroups: [""]
    resources: [events]
    verbs: [list]
  # For the keys of a cluster, and the Secrets that clusters and handlers refer to.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, create]
---
# Source: kapacitor-operator/templates/user-roles.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: demo-kapacitor-operator-view
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
    rbac.authorization.k8s.io/aggregate-to-view: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [kapacitor.dev]
    resources: [kapacitorclusters, kapacitorclusters/status, kapacitorclusters/scale]
    verbs: [get, list, watch]
  - apiGroups: [kapacitor.dev]
    resources: [kapacitortasks, kapacitortemplates, kapacitorhandlers, kapacitorinhibitions]
    verbs: [get, list, watch]
---
# Source: kapacitor-operator/templates/user-roles.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: demo-kapacitor-operator-edit
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [kapacitor.dev]
    resources: [kapacitorclusters]
    verbs: [create, update, patch, delete, deletecollection]
  - apiGroups: [kapacitor.dev]
    resources: [kapacitorclusters/scale]
    verbs: [update, patch]
---
# Source: kapacitor-operator/templates/user-roles.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: demo-kapacitor-operator-edit-tasks
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [kapacitor.dev]
    resources: [kapacitortasks, kapacitortemplates, kapacitorhandlers, kapacitorinhibitions]
    verbs: [get, list, watch, create, update, patch, delete, deletecollection]
---
# Source: kapacitor-operator/templates/webhook.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: demo-kapacitor-operator-webhook
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
rules:
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingwebhookconfigurations]
    resourceNames: [demo-kapacitor-operator-webhook]
    verbs: [get, patch]
---
# Source: kapacitor-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: demo-kapacitor-operator
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: demo-kapacitor-operator
subjects:
  - kind: ServiceAccount
    name: demo-kapacitor-operator
    namespace: ns
---
# Source: kapacitor-operator/templates/webhook.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: demo-kapacitor-operator-webhook
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: demo-kapacitor-operator-webhook
subjects:
  - kind: ServiceAccount
    name: demo-kapacitor-operator
    namespace: ns
---
# Source: kapacitor-operator/templates/rbac.yaml
# The lease for leader election.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: demo-kapacitor-operator-lease
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, patch]
---
# Source: kapacitor-operator/templates/webhook.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: demo-kapacitor-operator-webhook
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [demo-kapacitor-operator-webhook]
    verbs: [get]
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
---
# Source: kapacitor-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: demo-kapacitor-operator-lease
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: demo-kapacitor-operator-lease
subjects:
  - kind: ServiceAccount
    name: demo-kapacitor-operator
    namespace: ns
---
# Source: kapacitor-operator/templates/webhook.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: demo-kapacitor-operator-webhook
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: demo-kapacitor-operator-webhook
subjects:
  - kind: ServiceAccount
    name: demo-kapacitor-operator
    namespace: ns
---
# Source: kapacitor-operator/templates/webhook.yaml
apiVersion: v1
kind: Service
metadata:
  name: demo-kapacitor-operator-webhook
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
spec:
  selector:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
  ports:
    - {name: webhook, port: 443, targetPort: webhook}
---
# Source: kapacitor-operator/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: demo-kapacitor-operator
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: kapacitor-operator
      app.kubernetes.io/instance: demo
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: demo
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: kapacitor-operator
        app.kubernetes.io/version: 0.1.0
        helm.sh/chart: kapacitor-operator-0.1.0
        team: ops
      annotations:
        a: b
    spec:
      serviceAccountName: demo-kapacitor-operator
      automountServiceAccountToken: true
      enableServiceLinks: false
      imagePullSecrets:
        - name: login
      securityContext:
        runAsNonRoot: true
        runAsUser: 20000
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: operator
          image: "registry.example.com/kapacitor-operator@sha256:0123456789012345678901234567890123456789012345678901234567890123"
          imagePullPolicy: IfNotPresent
          args:
            - run
            - --image=registry.example.com/kapacitord:2
            - --namespaces=
            - --allow-unsafe-pods=false
            - --shared-cluster-namespaces=monitoring
            - --webhook=demo-kapacitor-operator-webhook
            - --listen=0.0.0.0:8080
            - --lease-name=demo-kapacitor-operator
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: RUST_LOG
              value: "debug,kube_runtime=warn"
            - name: NO_PROXY
              value: .svc
          ports:
            - name: health
              containerPort: 8080
              protocol: TCP
            - name: webhook
              containerPort: 9443
              protocol: TCP
          livenessProbe:
            httpGet:
              path: /healthz
              port: health
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: health
            periodSeconds: 2
          resources:
            limits:
              memory: 128Mi
            requests:
              cpu: 10m
              memory: 32Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
            runAsGroup: 20000
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - key: control
          operator: Exists
      priorityClassName: "high"
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
---
# Source: kapacitor-operator/templates/webhook.yaml
# The operator creates the certificate and fills in caBundle.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: demo-kapacitor-operator-webhook
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
webhooks:
  - name: definitions.kapacitor.dev
    admissionReviewVersions: [v1]
    sideEffects: None
    # If the webhook is unavailable, errors still appear in the resource's status.
    failurePolicy: Ignore
    timeoutSeconds: 3
    clientConfig:
      service:
        name: demo-kapacitor-operator-webhook
        namespace: ns
        path: /validate
    rules:
      - apiGroups: [kapacitor.dev]
        apiVersions: [v1alpha1]
        operations: [CREATE, UPDATE]
        resources: [kapacitortasks, kapacitortemplates, kapacitorhandlers, kapacitorinhibitions]
---
# Source: kapacitor-operator/templates/tests/leader.yaml
# `helm test` checks that the CRD exists and that an operator holds the lease.
apiVersion: v1
kind: Pod
metadata:
  name: demo-kapacitor-operator-test
  namespace: ns
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: Helm
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  serviceAccountName: demo-kapacitor-operator
  automountServiceAccountToken: true
  enableServiceLinks: false
  imagePullSecrets:
    - name: login
  securityContext:
    runAsNonRoot: true
    runAsUser: 20000
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: check
      image: "registry.example.com/kapacitor-operator@sha256:0123456789012345678901234567890123456789012345678901234567890123"
      imagePullPolicy: IfNotPresent
      args:
        - check
        - --namespaces=
        - --lease-name=demo-kapacitor-operator
      resources:
        requests:
          cpu: 10m
          memory: 16Mi
        limits:
          memory: 64Mi
      securityContext:
        allowPrivilegeEscalation: false
        capabilities:
          drop:
          - ALL
        readOnlyRootFilesystem: true
        runAsGroup: 20000
  nodeSelector:
    kubernetes.io/os: linux
  tolerations:
    - key: control
      operator: Exists
