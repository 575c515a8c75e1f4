# yaml-language-server: $schema=../../../schemas/task.json
template-id: systemd-failed
dbrps: [telegraf.autogen]
