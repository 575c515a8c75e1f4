template-id: kubernetes-job-failed
dbrps: [telegraf.autogen]
