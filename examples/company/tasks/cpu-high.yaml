template-id: cpu-high
dbrps: [telegraf.autogen]
