# yaml-language-server: $schema=../../../schemas/task.json
template-id: postgresql-down
dbrps: [telegraf.autogen]
