template-id: network-errors
dbrps: [telegraf.autogen]
# Remove the next line when Telegraf runs the input net. Until then, the name would be reported as a misspelling of mem.
status: disabled
