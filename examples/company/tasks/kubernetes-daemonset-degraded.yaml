template-id: kubernetes-daemonset-degraded
dbrps: [telegraf.autogen]
