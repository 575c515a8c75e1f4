template-id: memory-by-host
dbrps: [telegraf.autogen]
# Remove the next line when the folder /etc/kapacitor/limits exists on each member.
status: disabled
