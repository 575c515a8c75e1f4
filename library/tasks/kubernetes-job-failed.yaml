# yaml-language-server: $schema=../../schemas/task.json
template-id: kubernetes-job-failed
dbrps: [telegraf.autogen]
