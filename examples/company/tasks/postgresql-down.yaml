template-id: postgresql-down
dbrps: [telegraf.autogen]
