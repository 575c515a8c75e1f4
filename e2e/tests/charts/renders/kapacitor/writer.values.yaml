# Telegraf has the write token and its own InfluxDB credentials, and none of its pods gets those of
# the members.
telegraf: {enabled: true, influxdbSecret: influxdb-writer, nodes: {enabled: true}}
influxdb: {urls: ["http://influxdb:8086"], existingSecret: influxdb-admin}
