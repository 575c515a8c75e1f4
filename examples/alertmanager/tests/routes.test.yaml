# yaml-language-server: $schema=../../../schemas/test.json
handlers: [../handlers]
inhibitions: [../inhibitions]
tests:
- name: a node that is down pages, and its warning waits until it's back
  received:
  - labels: {alertname: NodeDown, instance: db1, team: db, severity: critical}
    for: 10m
  - labels: {alertname: SlowQueries, instance: db1, team: db, severity: warning}
  alerts:
  - {alert: CRITICAL at 30s, to: pagerduty2}
  - {alert: OK at 10m30s, to: pagerduty2}
  - {alert: WARNING at 10m30s, to: 'slack:#ops'}
