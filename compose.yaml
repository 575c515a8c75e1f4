# A complete site: Telegraf, InfluxDB, and three members that run the rules of library/.
# Run `docker compose up`, and open http://localhost:9092/. docs/install.md has the next steps.
name: kapacitor

x-image: &image
  image: localhost/kapacitord:compose
  pull_policy: never

x-member: &member
  <<: *image
  restart: unless-stopped
  # A member that stops hands its pending alerts to the others.
  stop_grace_period: 30s
  depends_on:
    cluster-key: {condition: service_completed_successfully}
    influxdb: {condition: service_started}
  healthcheck:
    test: [CMD, kapacitord, health]
    interval: 5s
    start_period: 1m

services:
  # Builds the image, and generates the cluster's key at the first start.
  cluster-key:
    <<: *image
    build: {context: ., target: kapacitord}
    entrypoint: [kapacitorctl, keys, generate, -file, /var/lib/kapacitor/cluster.keys]
    volumes:
      - cluster-key:/var/lib/kapacitor

  kapacitor-1:
    <<: *member
    environment: {KAPACITOR_HOSTNAME: kapacitor-1}
    ports: ["127.0.0.1:9092:9092"]
    volumes:
      - kapacitor-1:/var/lib/kapacitor
      - &key cluster-key:/etc/kapacitor-keys:ro
      - &config ./examples/compose/kapacitor.conf:/etc/kapacitor/kapacitor.conf:ro
      - &rules ./library:/etc/kapacitor-load:ro

  kapacitor-2:
    <<: *member
    environment: {KAPACITOR_HOSTNAME: kapacitor-2}
    ports: ["127.0.0.1:9192:9092"]
    volumes:
      - kapacitor-2:/var/lib/kapacitor
      - *key
      - *config
      - *rules

  kapacitor-3:
    <<: *member
    environment: {KAPACITOR_HOSTNAME: kapacitor-3}
    ports: ["127.0.0.1:9292:9092"]
    volumes:
      - kapacitor-3:/var/lib/kapacitor
      - *key
      - *config
      - *rules

  influxdb:
    image: docker.io/library/influxdb:1.12
    restart: unless-stopped
    environment:
      INFLUXDB_DB: telegraf
      INFLUXDB_DATA_QUERY_LOG_ENABLED: "false"
      INFLUXDB_HTTP_LOG_ENABLED: "false"
      INFLUXDB_REPORTING_DISABLED: "true"
    volumes:
      - influxdb:/var/lib/influxdb

  telegraf:
    image: docker.io/library/telegraf:1.37
    restart: unless-stopped
    depends_on: [influxdb]
    volumes:
      - ./examples/compose/telegraf.conf:/etc/telegraf/telegraf.conf:ro
      - ./examples/compose/expired.pem:/etc/telegraf/expired.pem:ro

volumes:
  cluster-key:
  kapacitor-1:
  kapacitor-2:
  kapacitor-3:
  influxdb:
