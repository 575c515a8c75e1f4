template-id: kubernetes-node-not-ready
dbrps: [telegraf.autogen]
