# yaml-language-server: $schema=../../schemas/task.json
template-id: kubernetes-claim-unbound
dbrps: [telegraf.autogen]
