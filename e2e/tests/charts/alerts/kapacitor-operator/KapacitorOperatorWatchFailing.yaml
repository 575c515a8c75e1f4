rule_files: [../../../../../charts/kapacitor-operator/files/alerts.yaml]
tests:
  - name: fires
    interval: 1m
    input_series:
      - {series: 'kapacitor_operator_watch_failures_total{controller="definitions"}', values: '0+2x40'}
    alert_rule_test:
      - eval_time: 15m
        alertname: KapacitorOperatorWatchFailing
        exp_alerts:
          - exp_labels: {severity: warning, controller: definitions}
            exp_annotations:
              summary: The operator can't watch its resources
              description: Watches of the definitions controller have kept failing for 10 minutes. Changes to resources may not be applied.
  - name: stays silent after a restart of the API server
    interval: 1m
    input_series:
      - {series: 'kapacitor_operator_watch_failures_total{controller="definitions"}', values: '0 4 9x40'}
    alert_rule_test:
      - {eval_time: 12m, alertname: KapacitorOperatorWatchFailing, exp_alerts: []}
