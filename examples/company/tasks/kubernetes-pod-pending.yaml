# yaml-language-server: $schema=../../../schemas/task.json
template-id: kubernetes-pod-pending
dbrps: [telegraf.autogen]
