template-id: docker-restarting
dbrps: [telegraf.autogen]
