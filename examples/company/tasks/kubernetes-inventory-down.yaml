# yaml-language-server: $schema=../../../schemas/task.json
template-id: kubernetes-inventory-down
dbrps: [telegraf.autogen]
