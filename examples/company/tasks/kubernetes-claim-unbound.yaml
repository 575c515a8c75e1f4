template-id: kubernetes-claim-unbound
dbrps: [telegraf.autogen]
