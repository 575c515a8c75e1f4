# yaml-language-server: $schema=../../../schemas/test.json
script: ../tasks/busier-than-peers.tick

tests:
- name: a host that stands out among those of its role raises an alert
  points:
  - system,role=web,host=a load1=9 every 10s for 20m
  - system,role=web,host=a load1=1 at 20m every 10s for 5m
  - system,role=web,host=b load1=1 every 10s for 25m
  - system,role=web,host=c load1=2 every 10s for 25m
  - system,role=db,host=d load1=30 every 10s for 25m
  alerts:
  - alert: CRITICAL busier-than-peers/a at 15m30s
    message: 'a: load is 9, and 4 on average'
  - OK busier-than-peers/a at 20m30s

- name: hosts that all become busy raise no alert
  points:
  - system,role=web,host=a load1=1 every 10s for 10m
  - system,role=web,host=b load1=1 every 10s for 10m
  - system,role=web,host=a load1=20 at 10m every 10s for 20m
  - system,role=web,host=b load1=20 at 10m every 10s for 20m
  alerts: []

- name: a nearly idle host raises no alert
  points:
  - system,role=web,host=a load1=1 every 10s for 20m
  - system,role=web,host=b load1=0 every 10s for 20m
  - system,role=web,host=c load1=0 every 10s for 20m
  alerts: []
