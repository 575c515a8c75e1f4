# yaml-language-server: $schema=../../../schemas/test.json
script: ../tasks/door-open.tick

tests:
- name: a door that stays open raises an alert without another point
  points:
  - door,name=freezer open=false
  - door,name=freezer open=true at 7m
  - door,name=freezer open=false at 1h
  alerts:
  - alert: CRITICAL door-open/freezer at 12m30s
    message: freezer is open
  - OK door-open/freezer at 1h

- name: a door that closes in time raises no alert
  points:
  - door,name=freezer open=true
  - door,name=freezer open=false at 2m
  until: 1h
  alerts: []
