---
# Source: kapacitor/templates/telegraf-nodes.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: demo-telegraf-nodes
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-cluster
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-0.1.0
---
# Source: kapacitor/templates/telegraf.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: demo-telegraf
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-cluster
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-0.1.0
---
# Source: kapacitor/templates/telegraf-nodes.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: demo-telegraf-nodes
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-cluster
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-0.1.0
data:
  telegraf.conf: |
    [agent]
      interval = "30s"
      metric_buffer_limit = 100000
      skip_processors_after_aggregators = true
      # The name of a pod changes with each restart.
      omit_hostname = true
    
    [global_tags]
      host = "${NODE_NAME}"
    
    # The member that gets a write forwards it to the others.
    [[outputs.influxdb]]
      urls = ["http://demo:9092/cluster"]
      database = "kubernetes"
      retention_policy = "autogen"
      skip_database_creation = true
      username = "telegraf"
      password = "${KAPACITOR_WRITE_TOKEN}"
    
    # The history, for previews and for what members miss while they are down.
    [[outputs.influxdb]]
      urls = ["http://influxdb:8086"]
      database = "kubernetes"
      # With a token as the password, the user does not matter.
      username = "${INFLUXDB_USER:-telegraf}"
      password = "${INFLUXDB_TOKEN:-${INFLUXDB_PASSWORD}}"
    
    # What Telegraf reads on each node. The input `system` is left out: the rule host-down would page
    # for each node that an autoscaler removes.
    
    # A container sees the CPU and memory of its whole node.
    [[inputs.cpu]]
      percpu = false
    
    [[inputs.mem]]
    
    # An emptyDir is mounted here. It lies on the disk of the kubelet, so no hostPath is needed. It is
    # writable, because the rules pass over read-only file systems.
    [[inputs.disk]]
      mount_points = ["/var/lib/kubelet"]
    
    # The input `kubernetes` does not name claims, and needs a right that also lets it run commands in
    # pods.
    [[inputs.http]]
      urls = ["https://${NODE_IP}:10250/stats/summary"]
      token_file = "/var/run/secrets/kubernetes.io/serviceaccount/token"
      # Most kubelets sign their own certificate. The token can only read these statistics.
      insecure_skip_verify = true
      timeout = "20s"
      tagexclude = ["url"]
      data_format = "xpath_json"
      xpath_allow_empty_selection = true
    
      [[inputs.http.xpath]]
        metric_name = "'kubernetes_claim_usage'"
        metric_selection = "/pods/*/volume/*[pvcRef]"
        [inputs.http.xpath.tags]
          namespace = "string(pvcRef/namespace)"
          pvc_name = "string(pvcRef/name)"
        [inputs.http.xpath.fields_int]
          available_bytes = "number(availableBytes)"
          capacity_bytes = "number(capacityBytes)"
---
# Source: kapacitor/templates/telegraf.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: demo-telegraf
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-cluster
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-0.1.0
data:
  telegraf.conf: |
    [agent]
      interval = "30s"
      metric_buffer_limit = 100000
      skip_processors_after_aggregators = true
      # The name of a pod changes with each restart.
      omit_hostname = true
    
    [global_tags]
    
    # The member that gets a write forwards it to the others.
    [[outputs.influxdb]]
      urls = ["http://demo:9092/cluster"]
      database = "kubernetes"
      retention_policy = "autogen"
      skip_database_creation = true
      username = "telegraf"
      password = "${KAPACITOR_WRITE_TOKEN}"
    
    # The history, for previews and for what members miss while they are down.
    [[outputs.influxdb]]
      urls = ["http://influxdb:8086"]
      database = "kubernetes"
      # With a token as the password, the user does not matter.
      username = "${INFLUXDB_USER:-telegraf}"
      password = "${INFLUXDB_TOKEN:-${INFLUXDB_PASSWORD}}"
    
    # What the library's rules for Kubernetes read. Telegraf runs in one pod, and may list these
    # resources in all namespaces.
    
    [[inputs.kube_inventory]]
      resource_include = ["nodes"]
      response_timeout = "20s"
    
    [[inputs.kube_inventory]]
      namespace = ""
      resource_include = ["daemonsets", "deployments", "persistentvolumeclaims", "pods", "statefulsets"]
      response_timeout = "20s"
      # Five of six points would be conditions of pods, which no rule reads.
      [inputs.kube_inventory.tagdrop]
        condition = ["*"]
    
    # kube_inventory knows no Jobs.
    [[inputs.http]]
      urls = ["https://kubernetes.default.svc/apis/batch/v1/jobs"]
      token_file = "/var/run/secrets/kubernetes.io/serviceaccount/token"
      tls_ca = "/var/run/secrets/kubernetes.io/serviceaccount/ca.crt"
      timeout = "20s"
      tagexclude = ["url"]
      data_format = "xpath_json"
      xpath_allow_empty_selection = true
    
      [[inputs.http.xpath]]
        metric_name = "'kubernetes_job'"
        [inputs.http.xpath.fields_int]
          job_count = "count(/items/*)"
    
      [[inputs.http.xpath]]
        metric_name = "'kubernetes_job'"
        metric_selection = "/items/*"
        [inputs.http.xpath.tags]
          namespace = "string(metadata/namespace)"
          job_name = "string(metadata/name)"
          # The name of its CronJob, or else its own.
          owner_name = "string(metadata/ownerReferences/*[kind = 'CronJob']/name | metadata[not(ownerReferences/*[kind = 'CronJob'])]/name)"
        [inputs.http.xpath.fields]
          created = "string(metadata/creationTimestamp)"
          is_complete = "boolean(status/conditions/*[type = 'Complete' and status = 'True'])"
          is_failed = "boolean(status/conditions/*[type = 'Failed' and status = 'True'])"
          reason = "string(status/conditions/*[type = 'Failed']/reason)"
    
    [[processors.timestamp]]
      namepass = ["kubernetes_job"]
      field = "created"
      source_timestamp_format = "RFC3339"
      destination_timestamp_format = "unix_ns"
---
# Source: kapacitor/templates/telegraf-nodes.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ns:demo-telegraf-nodes
  labels:
    app.kubernetes.io/name: kapacitor-cluster
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-0.1.0
rules:
  - apiGroups:
    - ""
    resources:
    - nodes/stats
    verbs:
    - get
---
# Source: kapacitor/templates/telegraf.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ns:demo-telegraf
  labels:
    app.kubernetes.io/name: kapacitor-cluster
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-0.1.0
rules:
  - apiGroups:
    - ""
    resources:
    - nodes
    - persistentvolumeclaims
    - pods
    verbs:
    - list
  - apiGroups:
    - apps
    resources:
    - daemonsets
    - deployments
    - statefulsets
    verbs:
    - list
  - apiGroups:
    - batch
    resources:
    - jobs
    verbs:
    - list
---
# Source: kapacitor/templates/telegraf-nodes.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: ns:demo-telegraf-nodes
  labels:
    app.kubernetes.io/name: kapacitor-cluster
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: ns:demo-telegraf-nodes
subjects:
  - kind: ServiceAccount
    name: demo-telegraf-nodes
    namespace: ns
---
# Source: kapacitor/templates/telegraf.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: ns:demo-telegraf
  labels:
    app.kubernetes.io/name: kapacitor-cluster
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-0.1.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: ns:demo-telegraf
subjects:
  - kind: ServiceAccount
    name: demo-telegraf
    namespace: ns
---
# Source: kapacitor/templates/telegraf-nodes.yaml
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: demo-telegraf-nodes
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-cluster
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-0.1.0
spec:
  # A node keeps its old pod until the new one has started, so it isn't reported as down if the new
  # one has to wait for an image or a Secret.
  updateStrategy:
    rollingUpdate: {maxSurge: 10%, maxUnavailable: 0}
  selector:
    matchLabels:
      app.kubernetes.io/name: kapacitor-telegraf
      app.kubernetes.io/instance: demo
      app.kubernetes.io/component: nodes
  template:
    metadata:
      labels:
        app.kubernetes.io/name: kapacitor-telegraf
        app.kubernetes.io/instance: demo
        app.kubernetes.io/component: nodes
      annotations:
        kapacitor.dev/config: 55580d372ba72e1baae030d8f2581362e05cb7c61f9f85d39a1b8e7f33d8ed89
    spec:
      serviceAccountName: demo-telegraf-nodes
      enableServiceLinks: false
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - operator: Exists
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: telegraf
          image: "docker.io/library/telegraf:1.37"
          command: [/usr/bin/telegraf, --strict-env-handling, --config, /etc/telegraf/telegraf.conf]
          env:
            - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: NODE_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
            - name: KAPACITOR_WRITE_TOKEN
              valueFrom: {secretKeyRef: {name: "demo-write-token", key: token}}
            - name: INFLUXDB_USER
              valueFrom: {secretKeyRef: {name: "influxdb-writer", key: influxdb-user, optional: true}}
            - name: INFLUXDB_PASSWORD
              valueFrom: {secretKeyRef: {name: "influxdb-writer", key: influxdb-password, optional: true}}
            - name: INFLUXDB_TOKEN
              valueFrom: {secretKeyRef: {name: "influxdb-writer", key: influxdb-token, optional: true}}
          resources:
            limits:
              memory: 256Mi
            requests:
              cpu: 10m
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: config, mountPath: /etc/telegraf, readOnly: true}
            - {name: node-disk, mountPath: /var/lib/kubelet}
      volumes:
        - {name: config, configMap: {name: demo-telegraf-nodes}}
        - {name: node-disk, emptyDir: {}}
---
# Source: kapacitor/templates/telegraf.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: demo-telegraf
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-cluster
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-0.1.0
spec:
  # The kubernetes-inventory-down rule fires if this pod stays down.
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: kapacitor-telegraf
      app.kubernetes.io/instance: demo
      app.kubernetes.io/component: inventory
  template:
    metadata:
      labels:
        app.kubernetes.io/name: kapacitor-telegraf
        app.kubernetes.io/instance: demo
        app.kubernetes.io/component: inventory
      annotations:
        kapacitor.dev/config: b4398fe52e13b91c67157d8d91e1f7dbc8a9539ff9658af660a41619565ddfdc
    spec:
      serviceAccountName: demo-telegraf
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: telegraf
          image: "docker.io/library/telegraf:1.37"
          command: [/usr/bin/telegraf, --strict-env-handling, --config, /etc/telegraf/telegraf.conf]
          env:
            - name: KAPACITOR_WRITE_TOKEN
              valueFrom: {secretKeyRef: {name: "demo-write-token", key: token}}
            - name: INFLUXDB_USER
              valueFrom: {secretKeyRef: {name: "influxdb-writer", key: influxdb-user, optional: true}}
            - name: INFLUXDB_PASSWORD
              valueFrom: {secretKeyRef: {name: "influxdb-writer", key: influxdb-password, optional: true}}
            - name: INFLUXDB_TOKEN
              valueFrom: {secretKeyRef: {name: "influxdb-writer", key: influxdb-token, optional: true}}
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 20m
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: config, mountPath: /etc/telegraf, readOnly: true}
      volumes:
        - {name: config, configMap: {name: demo-telegraf}}
---
# Source: kapacitor/templates/cluster.yaml
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorCluster
metadata:
  name: demo
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-cluster
    app.kubernetes.io/instance: demo
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kapacitor-0.1.0
spec:
  influxdb:
  - credentialsSecretRef:
      name: influxdb-admin
    default: true
    excludedSubscriptions:
      kubernetes:
      - autogen
    name: main
    urls:
    - http://influxdb:8086
  networkPolicy:
    enabled: true
  podDisruptionBudget:
    enabled: true
  storage:
    size: 8Gi
---
# Source: kapacitor/templates/tests/members.yaml
# `helm test` checks that another pod can reach a member, and that this member is ready. To check
# the whole cluster, use `kubectl get kc`.
apiVersion: v1
kind: Pod
metadata:
  name: demo-test
  namespace: ns
  labels:
    app.kubernetes.io/name: kapacitor-test
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: kapacitor-operator
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  # The chart doesn't know the operator's memberImage, so the operator sets this pod's image to the
  # members' image and then removes this gate.
  schedulingGates:
    - name: kapacitor.dev/member-image
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: kapacitorctl
      image: "localhost/kapacitord:0.1.0"
      imagePullPolicy: IfNotPresent
      command: [/usr/bin/kapacitorctl]
      args: [-url, "http://demo:9092", health]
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
