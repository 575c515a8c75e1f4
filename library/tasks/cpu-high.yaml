# yaml-language-server: $schema=../../schemas/task.json
template-id: cpu-high
dbrps: [telegraf.autogen]
