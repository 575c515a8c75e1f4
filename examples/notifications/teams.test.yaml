script: ping.tick
handlers: [db-chat.yaml, web-chat.yaml, rest.yaml, db-night.yaml, db-lead.yaml]
start: 2026-01-05T02:00:00Z
tests:
- name: at night a database pages, and escalates
  points:
  - ping,host=db1,switch=a,team=db percent_packet_loss=100 every 10s for 20m
  alerts:
  - {alert: CRITICAL alerts/db-chat:switch=a at 30s, to: 'slack:#db'}
  - {alert: CRITICAL alerts/db-night:switch=a at 30s, to: pagerduty2}
  - {alert: CRITICAL ping/db1 at 15m, to: 'email:lead@example.com'}
- name: an acknowledged alert does not escalate, and its incident is resolved
  points:
  - ping,host=db1,switch=a,team=db percent_packet_loss=100 every 10s for 20m
  - ping,host=db1,switch=a,team=db percent_packet_loss=0 at 20m
  acknowledge: [ping/db1 at 5m]
  alerts:
  - CRITICAL alerts/db-chat:switch=a at 30s
  - CRITICAL alerts/db-night:switch=a at 30s
  - OK alerts/db-chat:switch=a at 20m30s
  - OK alerts/db-night:switch=a at 20m30s
- name: maintenance holds an alert back, and it is sent when that is over
  points:
  - ping,host=web1,switch=a,team=web percent_packet_loss=100 at 10m
  silences:
  - {tags: {switch: a}, from: 5m, for: 1h}
  alerts:
  - CRITICAL alerts/web-chat:switch=a at 1h5m
- name: a host without a team goes to the fallback
  points:
  - ping,host=new,switch=a percent_packet_loss=100
  alerts:
  - {alert: CRITICAL alerts/rest at 30s, to: 'slack:#ops'}
