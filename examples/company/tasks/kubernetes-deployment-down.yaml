template-id: kubernetes-deployment-down
dbrps: [telegraf.autogen]
