# yaml-language-server: $schema=../../../schemas/test.json
script: ../tasks/error-ratio.tick

tests:
- name: a service that has never had an error is OK
  points:
  - http_requests,service=api,host=a,status=200 total=0i..6000i every 10s for 10m
  alerts: []

- name: a quiet host that fails every request doesn't outweigh a busy one
  points:
  - http_requests,service=api,host=a,status=200 total=0i..6000i every 10s for 10m
  - http_requests,service=api,host=b,status=500 total=0i..60i every 10s for 10m
  alerts: []

- name: hosts that report at different moments are added up, for each service
  points:
  - http_requests,service=api,host=a,status=200 total=0i..5400i every 10s for 10m
  - http_requests,service=api,host=b,status=500 total=0i..600i at 3s every 10s for 10m
  - http_requests,service=web,host=c,status=200 total=0i..60000i every 10s for 10m
  alerts:
  - alert: CRITICAL error-ratio/api at 5m30s
    message: 'api: 290 of 2990 requests failed'

- name: the alert recovers when the error series disappears
  points:
  - http_requests,service=api,host=a,status=200 total=0i..12000i every 10s for 20m
  - http_requests,service=api,host=a,status=500 total=0i..3000i every 10s for 5m
  alerts:
  - CRITICAL error-ratio/api at 5m30s
  - OK error-ratio/api at 10m10s

- name: a restart that resets the counters doesn't end the alert
  points:
  - http_requests,service=api,host=a,status=200 total=0i..6000i every 10s for 10m
  - http_requests,service=api,host=b,status=500 total=0i..3000i every 10s for 5m
  - http_requests,service=api,host=b,status=500 total=0i..3000i at 5m every 10s for 5m
  alerts:
  - CRITICAL error-ratio/api at 5m30s

- name: a few errors in very little traffic raise no alert
  points:
  - http_requests,service=api,host=a,status=500 total=0i..10i every 1m for 10m
  alerts: []

- name: the alert keeps firing when clients give up and the traffic stops
  points:
  - http_requests,service=api,host=a,status=500 total=0i..3000i every 10s for 5m
  - http_requests,service=api,host=a,status=500 total=3000i at 5m every 10s for 15m
  alerts:
  - CRITICAL error-ratio/api at 5m
