# yaml-language-server: $schema=../../../schemas/handler.json
id: db-night
topic: alerts
kind: pagerduty2
match: [team=db, level=CRITICAL]
notify:
  group-by: [alertname]
  during:
  - 18:00-09:00 Europe/Berlin
  - Sat,Sun Europe/Berlin
  - 2027-12-24..2027-12-31 Europe/Berlin
