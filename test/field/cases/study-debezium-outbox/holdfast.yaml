processes:
  connect:
    command: [bash, worker.sh]
    env: { REST_PORT: "{port}" }
  gateway:
    command:
      [java, -cp, "software/classes:software/plugins/debezium-connector-postgres/*", shop.Gateway]
    driver: true
env:
  JAVA_TOOL_OPTIONS: -Xmx256m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC
reset: psql -v ON_ERROR_STOP=1 -f schema.sql
setup:
  - url: http://127.0.0.1:{port}/connectors/outbox/config
    method: PUT
    body: >-
      {
        "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
        "exactly.once.support": "required",
        "plugin.name": "pgoutput",
        "database.hostname": "${env:DATABASE_HOST}",
        "database.port": "${env:DATABASE_PORT}",
        "database.user": "shop",
        "database.dbname": "postgres",
        "topic.prefix": "shop",
        "table.include.list": "public.outbox",
        "transforms": "outbox",
        "transforms.outbox.type": "io.debezium.transforms.outbox.EventRouter"
      }
topic: [outbox.event.orders:2]
feed: http://127.0.0.1:${FEED_PORT}/orders
dependency: [DATABASE_URL]
expect: topic:outbox.event.orders
guarantee: exactly-once
# The study shares its machine, on which a start can take a minute.
start-timeout: 3m
