# yaml-language-server: $schema=../../schemas/test.json
script: ../templates/disk-full.tick

tests:
- name: a filling disk warns, becomes critical, and recovers
  points:
  - disk,host=a,mode=rw,path=/var used_percent=92,free=8589934592i every 10s for 10m
  - disk,host=a,mode=rw,path=/var used_percent=98,free=2147483648i at 10m every 10s for 10m
  - disk,host=a,mode=rw,path=/var used_percent=50,free=53687091200i at 20m every 10s for 40m
  - disk,host=a,mode=rw,path=/ used_percent=50,free=53687091200i every 10s for 20m
  alerts:
  - WARNING disk-full/a:/var at 5m
  - alert: CRITICAL disk-full/a:/var at 15m
    message: 'a: /var is 98% full, with 2 GiB free'
  - OK disk-full/a:/var at 50m

- name: a read-only image is always full, and does not alert
  points:
  - disk,host=a,mode=ro,path=/mnt/image used_percent=100,free=0i every 10s for 1h
  - disk,host=a,mode=rw,path=/ used_percent=50,free=53687091200i every 10s for 1h

- name: a full disk that becomes read-only does not recover
  points:
  - disk,host=a,mode=rw,path=/ used_percent=100,free=0i every 10s for 6m
  - disk,host=a,mode=ro,path=/ used_percent=100,free=0i at 6m every 1m for 2h
  - disk,host=b,mode=rw,path=/ used_percent=50,free=1i every 1m for 2h
  alerts:
  - CRITICAL disk-full/a:/ at 5m

- name: a disk that hovers around the threshold for a week warns once
  points:
  - disk,host=a,mode=rw,path=/ used_percent=90.5,free=1i every 6m for 7d
  - disk,host=a,mode=rw,path=/ used_percent=90.1,free=1i at 2m every 6m for 7d
  - disk,host=a,mode=rw,path=/ used_percent=89.9,free=1i at 10m every 18m for 7d
  alerts:
  - WARNING disk-full/a:/ at 6m

- name: the alert ends when the disk is unmounted
  points:
  - disk,host=a,mode=rw,path=/mnt used_percent=99,free=1i every 1m for 11m
  - disk,host=a,mode=rw,path=/ used_percent=50,free=1i every 1m for 2h
  alerts:
  - CRITICAL disk-full/a:/mnt at 5m
  - alert: OK disk-full/a:/mnt at 1h10m
    message: 'disk-full/a:/mnt has ended: no data received for 1h'
