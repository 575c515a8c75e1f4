template-id: disk-filling
dbrps: [telegraf.autogen]
