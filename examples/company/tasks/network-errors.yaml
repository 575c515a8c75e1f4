# yaml-language-server: $schema=../../../schemas/task.json
template-id: network-errors
dbrps: [telegraf.autogen]
