template-id: disk-full
dbrps: [telegraf.autogen]
