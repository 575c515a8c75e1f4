# yaml-language-server: $schema=../../schemas/task.json
template-id: disk-full
dbrps: [telegraf.autogen]
