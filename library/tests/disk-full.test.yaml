script: ../templates/disk-full.tick

tests:
- name: a filling disk warns, becomes critical, and recovers
  points:
  - disk,host=a,mode=rw,path=/var used_percent=92,free=8589934592i every 10s for 10m
  - disk,host=a,mode=rw,path=/var used_percent=98,free=2147483648i at 10m every 10s for 10m
  - disk,host=a,mode=rw,path=/var used_percent=50,free=53687091200i at 20m
  - disk,host=a,mode=rw,path=/ used_percent=50,free=53687091200i every 10s for 20m
  alerts:
  - WARNING disk-full/a:/var at 5m
  - alert: CRITICAL disk-full/a:/var at 15m
    message: /var on a is 98 % full, with 2 GiB free
  - OK disk-full/a:/var at 20m

- name: a read-only image is always full, and does not alert
  points:
  - disk,host=a,mode=ro,path=/mnt/image used_percent=100,free=0i every 10s for 1h
  - disk,host=a,mode=rw,path=/ used_percent=50,free=53687091200i every 10s for 1h

- name: a full disk that becomes read-only does not recover
  points:
  - disk,host=a,mode=rw,path=/ used_percent=100,free=0i every 10s for 6m
  - disk,host=a,mode=ro,path=/ used_percent=100,free=0i at 6m every 10s for 10m
  alerts:
  - CRITICAL disk-full/a:/ at 5m
