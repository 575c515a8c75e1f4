template-id: ping-loss
dbrps: [telegraf.autogen]
