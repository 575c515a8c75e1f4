template-id: http-slow
dbrps: [telegraf.autogen]
