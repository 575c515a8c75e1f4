# yaml-language-server: $schema=../../schemas/task.json
template-id: kubernetes-crash-loop
dbrps: [telegraf.autogen]
