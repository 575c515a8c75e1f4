# yaml-language-server: $schema=../../../schemas/task.json
template-id: http-slow
dbrps: [telegraf.autogen]
