# yaml-language-server: $schema=../../../schemas/task.json
template-id: docker-unhealthy
dbrps: [telegraf.autogen]
