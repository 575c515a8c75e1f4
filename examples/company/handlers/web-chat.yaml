# yaml-language-server: $schema=../../../schemas/handler.json
id: web-chat
topic: alerts
kind: slack
match: [team=web]
options: {channel: '#web'}
notify: {group-by: [alertname], repeat: 4h}
