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
# Source: kapacitor-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: demo-kapacitor-operator
  namespace: alerts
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
# Source: kapacitor-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: demo-kapacitor-operator
  namespace: other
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
# Source: kapacitor-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: demo-kapacitor-operator
  namespace: alerts
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: demo-kapacitor-operator
subjects:
  - kind: ServiceAccount
    name: demo-kapacitor-operator
    namespace: ns
---
# Source: kapacitor-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: demo-kapacitor-operator
  namespace: other
  labels:
    app.kubernetes.io/name: kapacitor-operator
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-operator-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: demo-kapacitor-operator
subjects:
  - kind: ServiceAccount
    name: demo-kapacitor-operator
    namespace: ns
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
    spec:
      serviceAccountName: demo-kapacitor-operator
      automountServiceAccountToken: true
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: operator
          image: "localhost/kapacitor-operator:0.1.0"
          imagePullPolicy: IfNotPresent
          args:
            - run
            - --image=localhost/kapacitord:0.1.0
            - --namespaces=alerts,other
            - --allow-unsafe-pods=false
            - --listen=0.0.0.0:8080
            - --lease-name=demo-kapacitor-operator
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: RUST_LOG
              value: "info,kube_runtime=warn"
          ports:
            - name: health
              containerPort: 8080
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
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          matchLabelKeys: [pod-template-hash]
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: kapacitor-operator
              app.kubernetes.io/instance: demo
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
  securityContext:
    runAsNonRoot: true
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: check
      image: "localhost/kapacitor-operator:0.1.0"
      imagePullPolicy: IfNotPresent
      args:
        - check
        - --namespaces=alerts,other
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
