# yaml-language-server: $schema=../../schemas/task.json
template-id: kubernetes-daemonset-degraded
dbrps: [telegraf.autogen]
