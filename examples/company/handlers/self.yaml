# yaml-language-server: $schema=../../../schemas/handler.json
id: self
topic: kapacitor
kind: smtp
options: {to: [ops@example.com]}
notify: {group-by: []}
