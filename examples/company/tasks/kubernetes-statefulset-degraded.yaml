# yaml-language-server: $schema=../../../schemas/task.json
template-id: kubernetes-statefulset-degraded
dbrps: [telegraf.autogen]
