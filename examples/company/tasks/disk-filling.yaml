# yaml-language-server: $schema=../../../schemas/task.json
template-id: disk-filling
dbrps: [telegraf.autogen]
