# yaml-language-server: $schema=../../../schemas/task.json
template-id: certificate-expiry
dbrps: [telegraf.autogen]
