# yaml-language-server: $schema=../../../schemas/handler.json
id: db-lead
topic: alerts
kind: smtp
match: [team=db, level=CRITICAL]
options: {to: [lead@example.com]}
notify: {group-by: [alertname], after: 15m}
