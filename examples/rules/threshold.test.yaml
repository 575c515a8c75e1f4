# yaml-language-server: $schema=../../schemas/test.json
script: threshold.tick
dbrp: telegraf.autogen
vars:
  measurement: mem
  field: used_percent
  where_filter: '"env" == ''production'''
  minutes: 2m

tests:
- name: only production hosts raise alerts, and short peaks are ignored
  points:
  - mem,env=production,host=a used_percent=95 every 10s for 10m
  - mem,env=production,host=b used_percent=50 every 10s for 10m
  - mem,env=production,host=b used_percent=99 at 5m5s
  - mem,env=test,host=c used_percent=99 every 10s for 10m
  alerts:
  - alert: CRITICAL threshold/env=production,host=a at 1m
    to: slack:#ops

- name: a database has its own threshold and channel
  vars:
    crit: 97.0
    channel: '#databases'
  points:
  - mem,env=production,host=db used_percent=95 every 10s for 5m
  - mem,env=production,host=db used_percent=99 at 5m every 10s for 5m
  alerts:
  - alert: CRITICAL threshold/env=production,host=db at 7m
    to: slack:#databases
