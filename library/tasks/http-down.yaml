# yaml-language-server: $schema=../../schemas/task.json
template-id: http-down
dbrps: [telegraf.autogen]
