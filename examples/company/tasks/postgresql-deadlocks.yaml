template-id: postgresql-deadlocks
dbrps: [telegraf.autogen]
