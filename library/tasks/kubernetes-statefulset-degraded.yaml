template-id: kubernetes-statefulset-degraded
dbrps: [telegraf.autogen]
