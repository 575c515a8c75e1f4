template-id: kubernetes-pod-not-ready
dbrps: [telegraf.autogen]
