template-id: memory-low
dbrps: [telegraf.autogen]
