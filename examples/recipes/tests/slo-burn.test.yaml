# yaml-language-server: $schema=../../../schemas/test.json
script: ../tasks/slo-burn.tick

tests:
- name: a fast burn fires before there are six hours of history
  points:
  - http_requests,service=api,host=a,status=200 total=0i..108000i every 1m for 120m
  - http_requests,service=api,host=b,status=500 total=0i every 1m for 70m
  - http_requests,service=api,host=b,status=500 total=100i..1100i at 70m every 1m for 10m
  - http_requests,service=api,host=b,status=500 total=1000i at 80m every 1m for 40m
  - http_requests,service=web,host=c,status=200 total=0i..108000i every 1m for 120m
  alerts:
  - alert: CRITICAL slo-burn/api at 1h17m30s
    message: 'api: 10.0% of requests fail'
  # The slow burn is unknown until its 30 minutes rule it out.
  - OK slo-burn/api at 1h48m30s

- name: a slow burn is a warning
  points:
  - http_requests,service=api,host=a,status=200 total=0i..415800i every 1m for 7h
  - http_requests,service=api,host=b,status=500 total=0i..4200i at 7s every 1m for 7h
  alerts:
  - WARNING slo-burn/api at 6h0m30s

- name: a short spike raises no alert
  points:
  - http_requests,service=api,host=a,status=200 total=0i..90000i every 1m for 90m
  - http_requests,service=api,host=a,status=500 total=0i every 1m for 70m
  - http_requests,service=api,host=a,status=500 total=500i at 70m every 1m for 20m
  alerts: []

- name: the alert keeps firing while no host reports, and when they return with reset counters
  points:
  - http_requests,service=api,host=a,status=200 total=0i..63000i every 1m for 70m
  - http_requests,service=api,host=b,status=500 total=0i..7000i every 1m for 70m
  - http_requests,service=api,host=a,status=200 total=0i..63000i at 4h every 1m for 70m
  - http_requests,service=api,host=b,status=500 total=0i..7000i at 4h every 1m for 70m
  alerts:
  - CRITICAL slo-burn/api at 1h0m30s

- name: the alert keeps firing when no requests get through
  points:
  - http_requests,service=api,host=a,status=200 total=0i..63000i every 1m for 70m
  - http_requests,service=api,host=b,status=500 total=0i..7000i every 1m for 70m
  - http_requests,service=api,host=a,status=200 total=63000i at 70m every 1m for 3h
  - http_requests,service=api,host=b,status=500 total=7000i at 70m every 1m for 3h
  alerts:
  - CRITICAL slo-burn/api at 1h0m30s
