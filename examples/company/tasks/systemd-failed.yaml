template-id: systemd-failed
dbrps: [telegraf.autogen]
