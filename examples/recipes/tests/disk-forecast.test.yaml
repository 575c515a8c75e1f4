# yaml-language-server: $schema=../../../schemas/test.json
script: ../tasks/disk-forecast.tick

tests:
- name: a disk that keeps growing raises an alert, which ends when it stops
  points:
  - disk,host=a,path=/ used_percent=51..81 every 1m for 3h
  - disk,host=a,path=/ used_percent=81 at 3h every 1m for 1h
  alerts:
  - alert: CRITICAL disk-forecast/a:/ at 2h
    message: 'a: / is 71% full'
  - OK disk-forecast/a:/ by 4h

- name: a disk that grows slowly raises no alert
  points:
  - disk,host=a,path=/ used_percent=50..60 every 1m for 5h
  alerts: []

- name: one large file raises no alert
  points:
  - disk,host=a,path=/ used_percent=50 every 1m for 2h
  - disk,host=a,path=/ used_percent=80 at 2h every 1m for 3h
  alerts: []
