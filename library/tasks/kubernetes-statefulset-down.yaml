template-id: kubernetes-statefulset-down
dbrps: [telegraf.autogen]
