# yaml-language-server: $schema=../../schemas/task.json
template-id: kubernetes-node-not-ready
dbrps: [telegraf.autogen]
