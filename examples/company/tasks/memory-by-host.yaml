# yaml-language-server: $schema=../../../schemas/task.json
template-id: memory-by-host
dbrps: [telegraf.autogen]
# Remove the next line to use this rule in place of memory-low, and set the var limit.
status: disabled
