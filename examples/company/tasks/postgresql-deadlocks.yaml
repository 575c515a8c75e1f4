# yaml-language-server: $schema=../../../schemas/task.json
template-id: postgresql-deadlocks
dbrps: [telegraf.autogen]
