# Prometheus alerting rules for the operator and the clusters it manages. See docs/alerts.md for the
# runbooks.
groups:
  - name: kapacitor-operator
    rules:
      - alert: KapacitorOperatorDown
        expr: absent(kapacitor_operator_build_info)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The Kapacitor operator is down or not being scraped
          description: Prometheus has not scraped kapacitor-operator for 5 minutes. Clusters keep running, but changes to their resources are not applied.
      - alert: KapacitorOperatorReconcileFailing
        expr: >-
          sum(increase(kapacitor_operator_reconciliations_total{outcome="error"}[15m])) > 0
          unless sum(increase(kapacitor_operator_reconciliations_total{outcome!="error"}[15m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: All operator reconciliations are failing
          description: All {{ $value | humanize }} reconciliations in the last 15 minutes failed.
      - alert: KapacitorOperatorWatchFailing
        expr: sum by (controller) (increase(kapacitor_operator_watch_failures_total[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The operator can't watch its resources
          description: Watches of the {{ $labels.controller }} controller have kept failing for 10 minutes. Changes to resources may not be applied.
      - alert: KapacitorClusterNotAvailable
        expr: >-
          max by (namespace, cluster) (kapacitor_operator_cluster_condition{type="Available"}) == 0
          unless on (namespace, cluster) max by (namespace, cluster) (kapacitor_operator_cluster_condition{type="Ready"}) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: A Kapacitor cluster is unavailable
          description: Cluster {{ $labels.namespace }}/{{ $labels.cluster }} has no members in sync.
      - alert: KapacitorClusterNotReady
        expr: max by (namespace, cluster) (kapacitor_operator_cluster_condition{type="Ready"}) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A cluster does not match its spec
          description: Cluster {{ $labels.namespace }}/{{ $labels.cluster }} has not been ready for 15 minutes.
      - alert: KapacitorRuleNotWorking
        expr: max by (namespace, kind, name) (kapacitor_operator_definition_ready{reason!="Pending"}) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A task, template or handler is not working
          description: '{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} has not been ready for 5 minutes.'
      - alert: KapacitorRulesPending
        expr: count by (namespace) (max by (namespace, kind, name) (kapacitor_operator_definition_ready{reason="Pending"}))
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: Tasks, templates or handlers are waiting for their cluster
          description: 'Namespace {{ $labels.namespace }} has had pending resources for 30 minutes (currently {{ $value }}).'
      - alert: KapacitorOrphanedSubscriptions
        expr: max by (namespace, cluster) (kapacitor_operator_cluster_condition{type="SubscriptionsClean"}) == 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: InfluxDB is still sending points to removed members
          description: The operator has been unable to drop subscriptions for removed members of {{ $labels.namespace }}/{{ $labels.cluster }} for an hour.
      - alert: KapacitorSubscriptionsLeftBehind
        expr: sum(increase(kapacitor_operator_subscriptions_orphaned_total[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: The operator gave up dropping subscriptions
          description: InfluxDB may still be sending points to members that no longer use it. Search the operator's log for SubscriptionsOrphaned.
      - alert: KapacitorOperatorNoLeader
        expr: max(kapacitor_operator_leader) == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The operator has no leader
          description: Operator replicas are running, but none holds the lease. Changes to resources are not applied.
      - alert: KapacitorOperatorCRDMissing
        expr: max by (crd) (kapacitor_operator_crd_missing) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The operator's CRD is missing
          description: '{{ $labels.crd }} is not installed, or the operator does not have permission to read it.'
