# yaml-language-server: $schema=../../../schemas/task.json
template-id: kubernetes-claim-full
dbrps: [telegraf.autogen]
