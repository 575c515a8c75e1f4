template-id: kubernetes-crash-loop
dbrps: [telegraf.autogen]
