# yaml-language-server: $schema=../../../schemas/handler.json
id: rest
topic: alerts
kind: slack
options: {channel: '#ops'}
notify: {fallback: true, group-by: [alertname], repeat: 4h}
