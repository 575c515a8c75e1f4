template-id: http-down
dbrps: [telegraf.autogen]
