template-id: kubernetes-pod-pending
dbrps: [telegraf.autogen]
