# yaml-language-server: $schema=../../schemas/task.json
template-id: docker-restarting
dbrps: [telegraf.autogen]
