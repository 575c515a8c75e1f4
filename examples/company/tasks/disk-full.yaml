template-id: disk-full
dbrps: [telegraf.autogen]
vars:
  warn: {type: float, value: 80}
  filter: {type: lambda, value: '"host" !~ /^build/'}
  runbook: {type: string, value: 'https://wiki.example.com/disk-full'}
