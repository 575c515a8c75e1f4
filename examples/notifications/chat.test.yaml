script: ping.tick
handlers: [chat.yaml]
tests:
- name: a switch that fails is one message, with a reminder after four hours
  points:
  - ping,host=web1,switch=a percent_packet_loss=100
  - ping,host=web2,switch=a percent_packet_loss=100 at 10s
  - ping,host=web1,switch=a percent_packet_loss=0 at 5h
  - ping,host=web2,switch=a percent_packet_loss=0 at 5h
  alerts:
  - alert: CRITICAL alerts/chat:switch=a at 30s
    message: 'CRITICAL: 2 alerts for switch=a: ping/web1, ping/web2'
  - CRITICAL alerts/chat:switch=a at 4h30s
  - OK alerts/chat:switch=a at 5h30s
