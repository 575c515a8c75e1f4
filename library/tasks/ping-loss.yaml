# yaml-language-server: $schema=../../schemas/task.json
template-id: ping-loss
dbrps: [telegraf.autogen]
