template-id: docker-unhealthy
dbrps: [telegraf.autogen]
