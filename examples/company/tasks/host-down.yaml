template-id: host-down
dbrps: [telegraf.autogen]
