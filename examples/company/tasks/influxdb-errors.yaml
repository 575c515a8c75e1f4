template-id: influxdb-errors
dbrps: [telegraf.autogen]
