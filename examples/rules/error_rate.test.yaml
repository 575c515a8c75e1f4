# yaml-language-server: $schema=../../schemas/test.json
script: error_rate.tick

tests:
- name: errors are measured relative to requests
  points:
  - requests,service=cart count=100i every 10s for 4m
  - requests,service=search count=1000i every 10s for 4m
  - errors,service=cart count=0i every 10s for 2m
  - errors,service=cart count=5i at 2m every 10s for 2m
  - errors,service=search count=5i every 10s for 4m
  alerts:
  - CRITICAL errors/cart at 3m
  written:
  - error_rate,service=cart percent=0 at 1m
  - error_rate,service=cart percent=5 at 3m
  - error_rate,service=search percent=0.5 at 3m
  httpOut:
    error_rate:
    - errors,service=cart percent=0 at 2m
    - errors,service=cart percent=5 at 3m
