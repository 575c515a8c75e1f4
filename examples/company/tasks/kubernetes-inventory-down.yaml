template-id: kubernetes-inventory-down
dbrps: [telegraf.autogen]
