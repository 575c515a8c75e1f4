# yaml-language-server: $schema=../../schemas/task.json
template-id: host-down
dbrps: [telegraf.autogen]
