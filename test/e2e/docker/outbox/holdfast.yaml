compose: compose.yaml
processes:
  shipping: { command: [node, shipping.js] }
start-timeout: 5m # Kafka Connect starts slowly on a busy machine.
setup:
  - url: http://localhost:8080/login
    body: '{"user": "test", "password": "open-sesame"}'
    save: { token: /token }
  - url: http://localhost:8083/connectors/outbox/config
    method: PUT
    body: >-
      {
        "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
        "plugin.name": "pgoutput",
        "database.hostname": "db",
        "database.user": "postgres",
        "database.password": "example",
        "database.dbname": "postgres",
        "topic.prefix": "shop",
        "table.include.list": "public.outbox",
        "transforms": "outbox",
        "transforms.outbox.type": "io.debezium.transforms.outbox.EventRouter",
        "value.converter": "org.apache.kafka.connect.storage.StringConverter"
      }
header: { Authorization: "Bearer {token}" }
feed:
  - { url: "http://localhost:8080/orders", body: '{"item": "book"}', save: { id: /id } }
expect: file:shipments.log
id-at: pattern:Shipped order (\d+)
