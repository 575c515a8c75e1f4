# yaml-language-server: $schema=../../../schemas/task.json
template-id: kubernetes-deployment-down
dbrps: [telegraf.autogen]
