# set telegraf.influxdbSecret
telegraf: {enabled: true}
influxdb: {urls: ["http://influxdb:8086"], existingSecret: influxdb-admin}
