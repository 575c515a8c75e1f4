# yaml-language-server: $schema=../../../schemas/test.json
script: ../tasks/downsample-cpu.tick

tests:
- name: each series gets one point for every five minutes
  points:
  - cpu,host=a,cpu=cpu0 usage_idle=0..60 every 10s for 10m
  - cpu,host=a,cpu=cpu0 usage_idle=0 at 10m
  - cpu,host=a,cpu=cpu1 usage_idle=90 every 10s for 6m
  written:
  - cpu,host=a,cpu=cpu0 usage_idle=14.5 at 5m
  - cpu,host=a,cpu=cpu1 usage_idle=90 at 5m
  - cpu,host=a,cpu=cpu0 usage_idle=44.5 at 10m

- name: a write that is retried counts once
  points:
  - cpu,host=a usage_idle=10 every 1m for 6m
  - cpu,host=a usage_idle=70 at 90s
  - cpu,host=a usage_idle=70 at 90s delayed 5s
  written:
  - cpu,host=a usage_idle=20 at 5m
