# yaml-language-server: $schema=../../schemas/task.json
template-id: kubernetes-statefulset-down
dbrps: [telegraf.autogen]
