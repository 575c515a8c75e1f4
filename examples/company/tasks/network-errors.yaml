template-id: network-errors
dbrps: [telegraf.autogen]
