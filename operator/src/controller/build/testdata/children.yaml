apiVersion: v1
kind: ServiceAccount
automountServiceAccountToken: false
metadata:
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: kapacitor-operator
    app.kubernetes.io/name: kapacitor
  name: demo-members
  namespace: ns
  ownerReferences:
  - apiVersion: kapacitor.dev/v1alpha1
    controller: true
    kind: KapacitorCluster
    name: demo
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
kind: ConfigMap
data:
  admin-keys: |
    cHVibGlj
  kapacitor.conf: |
    # Written by kapacitor-operator; spec.extraConfig of the resource adds to it.
    data_dir = "/var/lib/kapacitor"

    [alert]
    delay-per-member = "5s"
    full-sync-interval = "5m0s"
    redundancy = 2

    [cluster]
    admin-keys-file = "/etc/kapacitor/admin-keys"
    bind-address = ":9090"
    keys-file = "/etc/kapacitor-secrets/keys"
    seeds = ["demo-0.demo-members.ns.svc.cluster.local:9091", "demo-1.demo-members.ns.svc.cluster.local:9091", "demo-2.demo-members.ns.svc.cluster.local:9091"]
    share-definitions = true

    [http]
    bind-address = ":9092"
    shutdown-timeout = "20s"

    [[influxdb]]
    default = true
    enabled = true
    insecure-skip-verify = false
    name = "main"
    subscription-mode = "server"
    subscription-protocol = "http"
    subscriptions-sync-interval = "1m"
    urls = ["http://influxdb.ns:8086"]

    [[influxdb]]
    default = false
    enabled = true
    insecure-skip-verify = false
    name = "b"
    subscription-mode = "server"
    subscription-protocol = "http"
    subscriptions-sync-interval = "1m"
    urls = ["https://b:8086", "https://c:8086"]

    [logging]
    file = "STDERR"
    level = "DEBUG"

    [rpc]
    bind-address = ":9091"
  kapacitor.conf.10496009846f7f87: |
    # Written by kapacitor-operator; spec.extraConfig of the resource adds to it.
    data_dir = "/var/lib/kapacitor"

    [alert]
    delay-per-member = "5s"
    full-sync-interval = "5m0s"
    redundancy = 2

    [cluster]
    admin-keys-file = "/etc/kapacitor/admin-keys"
    bind-address = ":9090"
    keys-file = "/etc/kapacitor-secrets/keys"
    seeds = ["demo-0.demo-members.ns.svc.cluster.local:9091", "demo-1.demo-members.ns.svc.cluster.local:9091", "demo-2.demo-members.ns.svc.cluster.local:9091"]
    share-definitions = true

    [http]
    bind-address = ":9092"
    shutdown-timeout = "20s"

    [[influxdb]]
    default = true
    enabled = true
    insecure-skip-verify = false
    name = "main"
    subscription-mode = "server"
    subscription-protocol = "http"
    subscriptions-sync-interval = "1m"
    urls = ["http://influxdb.ns:8086"]

    [[influxdb]]
    default = false
    enabled = true
    insecure-skip-verify = false
    name = "b"
    subscription-mode = "server"
    subscription-protocol = "http"
    subscriptions-sync-interval = "1m"
    urls = ["https://b:8086", "https://c:8086"]

    [logging]
    file = "STDERR"
    level = "DEBUG"

    [rpc]
    bind-address = ":9091"
metadata:
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: kapacitor-operator
    app.kubernetes.io/name: kapacitor
  name: demo-config
  namespace: ns
  ownerReferences:
  - apiVersion: kapacitor.dev/v1alpha1
    controller: true
    kind: KapacitorCluster
    name: demo
    uid: 11111111-2222-3333-4444-555555555555
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: kapacitor-operator
    app.kubernetes.io/name: kapacitor
  name: demo-members
  namespace: ns
  ownerReferences:
  - apiVersion: kapacitor.dev/v1alpha1
    controller: true
    kind: KapacitorCluster
    name: demo
    uid: 11111111-2222-3333-4444-555555555555
spec:
  clusterIP: None
  ports:
  - name: http
    port: 9092
    protocol: TCP
    targetPort: http
  - name: rpc
    port: 9091
    protocol: TCP
    targetPort: rpc
  - name: gossip
    port: 9090
    protocol: TCP
    targetPort: gossip
  - name: gossip-udp
    port: 9090
    protocol: UDP
    targetPort: gossip-udp
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/name: kapacitor
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: kapacitor-operator
    app.kubernetes.io/name: kapacitor
  name: demo
  namespace: ns
  ownerReferences:
  - apiVersion: kapacitor.dev/v1alpha1
    controller: true
    kind: KapacitorCluster
    name: demo
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ports:
  - name: http
    port: 9092
    protocol: TCP
    targetPort: http
  selector:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/name: kapacitor
  type: ClusterIP
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: kapacitor-operator
    app.kubernetes.io/name: kapacitor
  name: demo
  namespace: ns
  ownerReferences:
  - apiVersion: kapacitor.dev/v1alpha1
    controller: true
    kind: KapacitorCluster
    name: demo
    uid: 11111111-2222-3333-4444-555555555555
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/instance: demo
      app.kubernetes.io/name: kapacitor
  unhealthyPodEvictionPolicy: AlwaysAllow
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: kapacitor-operator
    app.kubernetes.io/name: kapacitor
  name: demo
  namespace: ns
  ownerReferences:
  - apiVersion: kapacitor.dev/v1alpha1
    controller: true
    kind: KapacitorCluster
    name: demo
    uid: 11111111-2222-3333-4444-555555555555
spec:
  ingress:
  - from:
    - podSelector:
        matchLabels:
          app.kubernetes.io/instance: demo
          app.kubernetes.io/name: kapacitor
    ports:
    - port: 9090
      protocol: TCP
    - port: 9090
      protocol: UDP
    - port: 9091
      protocol: TCP
    - port: 9092
      protocol: TCP
  - ports:
    - port: 9092
      protocol: TCP
  podSelector:
    matchLabels:
      app.kubernetes.io/instance: demo
      app.kubernetes.io/name: kapacitor
  policyTypes:
  - Ingress
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: kapacitor-operator
    app.kubernetes.io/name: kapacitor
  name: demo
  namespace: ns
  ownerReferences:
  - apiVersion: kapacitor.dev/v1alpha1
    controller: true
    kind: KapacitorCluster
    name: demo
    uid: 11111111-2222-3333-4444-555555555555
spec:
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  podManagementPolicy: Parallel
  replicas: 3
  selector:
    matchLabels:
      app.kubernetes.io/instance: demo
      app.kubernetes.io/name: kapacitor
  serviceName: demo-members
  template:
    metadata:
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: tmp
        kapacitor.dev/config: 10496009846f7f87
      labels:
        app.kubernetes.io/instance: demo
        app.kubernetes.io/managed-by: kapacitor-operator
        app.kubernetes.io/name: kapacitor
    spec:
      automountServiceAccountToken: false
      containers:
      - args:
        - run
        - -disable-handlers
        - exec
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: KAPACITOR_HOSTNAME
          value: $(POD_NAME).demo-members.ns.svc.cluster.local
        - name: KAPACITOR_CONFIG_PATH
          value: /etc/kapacitor/kapacitor.conf
        - name: KAPACITOR_CLUSTER_ZONE
          valueFrom:
            fieldRef:
              fieldPath: metadata.labels['topology.kubernetes.io/zone']
        - name: KAPACITOR_CLUSTER_NODE
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        - name: KAPACITOR_AUTH_WRITE_TOKENS_FILE
          value: /etc/kapacitor-secrets/write-tokens
        - name: KAPACITOR_INFLUXDB_0_USERNAME
          valueFrom:
            secretKeyRef:
              key: influxdb-user
              name: influx
              optional: true
        - name: KAPACITOR_INFLUXDB_0_PASSWORD
          valueFrom:
            secretKeyRef:
              key: influxdb-password
              name: influx
              optional: true
        - name: KAPACITOR_INFLUXDB_0_TOKEN
          valueFrom:
            secretKeyRef:
              key: influxdb-token
              name: influx
              optional: true
        image: localhost/kapacitord:9
        imagePullPolicy: IfNotPresent
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /kapacitor/v1/live
            port: http
          periodSeconds: 10
          timeoutSeconds: 5
        name: kapacitord
        ports:
        - containerPort: 9092
          name: http
          protocol: TCP
        - containerPort: 9091
          name: rpc
          protocol: TCP
        - containerPort: 9090
          name: gossip
          protocol: TCP
        - containerPort: 9090
          name: gossip-udp
          protocol: UDP
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /kapacitor/v1/ready
            port: http
          periodSeconds: 2
          timeoutSeconds: 2
        resources:
          requests:
            cpu: 50m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 120
          httpGet:
            path: /kapacitor/v1/live
            port: http
          periodSeconds: 1
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /var/lib/kapacitor
          name: data
        - mountPath: /etc/kapacitor
          name: config
          readOnly: true
        - mountPath: /tmp
          name: tmp
        - mountPath: /etc/kapacitor-secrets
          name: secrets
          readOnly: true
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: demo-members
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/instance: demo
            app.kubernetes.io/name: kapacitor
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            app.kubernetes.io/instance: demo
            app.kubernetes.io/name: kapacitor
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          items:
          - key: kapacitor.conf.10496009846f7f87
            path: kapacitor.conf
          - key: admin-keys
            path: admin-keys
          name: demo-config
        name: config
      - emptyDir: {}
        name: tmp
      - name: secrets
        projected:
          defaultMode: 288
          sources:
          - secret:
              items:
              - key: keys
                path: keys
              name: demo-cluster-keys
          - secret:
              items:
              - key: accepted-tokens
                path: write-tokens
              name: demo-write-token
  updateStrategy:
    type: OnDelete
  volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata:
      annotations:
        kapacitor.dev/storage-class: fast
      labels:
        app.kubernetes.io/instance: demo
        app.kubernetes.io/name: kapacitor
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 1Gi
      storageClassName: fast
