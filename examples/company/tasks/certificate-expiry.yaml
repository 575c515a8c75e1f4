template-id: certificate-expiry
dbrps: [telegraf.autogen]
