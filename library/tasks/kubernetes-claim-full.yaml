template-id: kubernetes-claim-full
dbrps: [telegraf.autogen]
