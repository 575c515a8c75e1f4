apiVersion: v2
name: kapacitor-operator
description: Kubernetes operator that deploys and manages highly available Kapacitor clusters.
type: application
version: 0.1.0
appVersion: 0.1.0
kubeVersion: ">=1.30.0-0"
keywords: [kapacitor, influxdb, tickscript, alerting, monitoring, operator]
# `make publish` adds home, sources and icon, which depend on the repository.
annotations:
  artifacthub.io/category: monitoring-logging
  artifacthub.io/license: Apache-2.0
  artifacthub.io/operator: "true"
  artifacthub.io/operatorCapabilities: Seamless Upgrades
  artifacthub.io/images: |
    - name: kapacitor-operator
      image: localhost/kapacitor-operator:0.1.0
    - name: kapacitord
      image: localhost/kapacitord:0.1.0
  artifacthub.io/crds: |
    - kind: KapacitorCluster
      version: v1alpha1
      name: kapacitorclusters.kapacitor.dev
      displayName: Cluster
      description: A highly available cluster whose members run the same tasks and deduplicate their alerts.
    - kind: KapacitorTask
      version: v1alpha1
      name: kapacitortasks.kapacitor.dev
      displayName: Task
      description: A TICKscript that runs in the clusters that select it.
    - kind: KapacitorTemplate
      version: v1alpha1
      name: kapacitortemplates.kapacitor.dev
      displayName: Template
      description: A TICKscript that several tasks use with their own vars.
    - kind: KapacitorHandler
      version: v1alpha1
      name: kapacitorhandlers.kapacitor.dev
      displayName: Handler
      description: Sends a topic's alerts to a receiver.
    - kind: KapacitorInhibition
      version: v1alpha1
      name: kapacitorinhibitions.kapacitor.dev
      displayName: Inhibition rule
      description: Holds back some alerts while others are firing.
  artifacthub.io/crdsExamples: |
    - apiVersion: kapacitor.dev/v1alpha1
      kind: KapacitorCluster
      metadata: {name: demo}
      spec:
        replicas: 3
        influxdb:
          - {name: main, urls: ["http://influxdb:8086"]}
    - apiVersion: kapacitor.dev/v1alpha1
      kind: KapacitorTask
      metadata: {name: cpu}
      spec:
        template: threshold
        vars: {crit: 90}
        dbrps: [{db: telegraf, rp: autogen}]
    - apiVersion: kapacitor.dev/v1alpha1
      kind: KapacitorTemplate
      metadata: {name: threshold}
      spec:
        script: |
          var crit float

          stream
              |from()
                  .measurement('cpu')
                  .groupBy('host')
              |alert()
                  .id('{{ .TaskName }}/{{ .Tags.host }}')
                  .message('{{ .Tags.host }}: CPU usage is {{ .Fields.usage_user | printf "%.0f" }}%')
                  .crit(lambda: "usage_user" > crit)
                  .stateChangesOnly()
                  .topic('cpu')
    - apiVersion: kapacitor.dev/v1alpha1
      kind: KapacitorHandler
      metadata: {name: slack}
      spec:
        topic: cpu
        kind: slack
        options:
          channel: "#ops"
          url: {secretKeyRef: {name: slack, key: url}}
    - apiVersion: kapacitor.dev/v1alpha1
      kind: KapacitorInhibition
      metadata: {name: node-down}
      spec:
        source: [alertname=NodeDown]
        target: [severity=~warning|info]
        equal: [instance]
