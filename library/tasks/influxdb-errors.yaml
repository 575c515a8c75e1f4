# yaml-language-server: $schema=../../schemas/task.json
template-id: influxdb-errors
dbrps: [telegraf.autogen]
