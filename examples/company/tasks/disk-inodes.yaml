# yaml-language-server: $schema=../../../schemas/task.json
template-id: disk-inodes
dbrps: [telegraf.autogen]
