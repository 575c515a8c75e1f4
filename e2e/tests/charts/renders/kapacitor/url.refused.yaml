# influxdb.urls[0] must be a URL that begins with http://
influxdb: {urls: ["influxdb:8086"]}
