# yaml-language-server: $schema=../../../schemas/handler.json
id: db-chat
topic: alerts
kind: slack
match: [team=db]
options: {channel: '#db'}
notify: {group-by: [alertname], repeat: 4h}
