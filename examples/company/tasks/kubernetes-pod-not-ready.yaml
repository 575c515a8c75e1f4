# yaml-language-server: $schema=../../../schemas/task.json
template-id: kubernetes-pod-not-ready
dbrps: [telegraf.autogen]
