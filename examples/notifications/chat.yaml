id: chat
topic: alerts
kind: slack
options: {channel: '#ops'}
notify:
  group-by: [switch]
  repeat: 4h
