# yaml-language-server: $schema=../../schemas/task.json
template-id: memory-low
dbrps: [telegraf.autogen]
