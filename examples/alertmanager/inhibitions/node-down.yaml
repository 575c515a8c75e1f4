# yaml-language-server: $schema=../../../schemas/inhibition.json
source: [alertname=NodeDown]
target: [severity=~warning|info]
equal: [instance]
