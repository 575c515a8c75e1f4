# yaml-language-server: $schema=../../schemas/test.json
script: heartbeat.tick

tests:
- name: a silent host raises an alert after a full ten-minute interval, and recovers when it is back
  points:
  - system,host=a load1=0.5 every 1m for 2h
  - system,host=b load1=0.5 every 1m for 34m
  - system,host=b load1=0.5 at 1h5m every 1m for 55m
  alerts:
  - alert: CRITICAL heartbeat/b at 50m
    message: b is silent
    to: topic:hosts
  - alert: OK heartbeat/b at 1h10m
    message: b is back
