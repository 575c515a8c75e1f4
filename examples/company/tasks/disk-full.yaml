# yaml-language-server: $schema=../../../schemas/task.json
template-id: disk-full
dbrps: [telegraf.autogen]
vars:
  warn: 80
  filter: '"host" !~ /^build/'
  runbook: 'https://wiki.example.com/disk-full'
