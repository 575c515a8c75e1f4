template-id: disk-inodes
dbrps: [telegraf.autogen]
