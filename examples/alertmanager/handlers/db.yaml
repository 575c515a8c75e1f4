# yaml-language-server: $schema=../../../schemas/handler.json
id: db
topic: alerts
kind: pagerduty2
match: [team=db, level=CRITICAL]
notify: {group-by: [alertname], repeat: 4h}
