# A file with the features by which a copy of a project could reach into the original. SHOP makes its names unique.
name: ${SHOP}
services:
  zookeeper:
    image: confluentinc/cp-zookeeper:7.6.0
  broker:
    image: confluentinc/cp-kafka:7.6.0
    hostname: events
    depends_on: [zookeeper]
    environment:
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://events:29092,HOST://localhost:9092
      KAFKA_AUTO_CREATE_TOPICS_ENABLE: "false"
      KAFKA_DEFAULT_REPLICATION_FACTOR: 1
    networks: [backend]
  ui:
    image: provectuslabs/kafka-ui
    depends_on: [broker]

  topics:
    image: ${SHOP}-app
    command: node shop.js ${JOB:-create}
    environment: { BROKERS: "events:29092" }
    volumes: ["./shop.js:/app/shop.js:ro"]
    depends_on: [broker]
    networks: [backend]

  worker:
    build: ../../../../examples/compose
    image: ${SHOP}-app
    command: ["sh", "-c", "exec node shop.js $$TASK"]
    restart: always
    environment: { BROKERS: "events:29092", TASK: consume, API_TOKEN: "hunter$$2-of-the-shop" }
    volumes: ["./shop.js:/app/shop.js:ro"]
    healthcheck: { test: "true", interval: 1s }
    depends_on:
      topics: { condition: service_completed_successfully }
      store: { condition: service_started }
    networks: [backend]

  store:
    image: node:26-trixie-slim
    container_name: ${SHOP}-store
    command: sleep infinity
    init: true
    volumes: ["named:/named", "outside:/outside"]

volumes:
  named: { name: "${SHOP}-named" }
  outside: { name: "${SHOP}-outside", external: true }

networks:
  default: { name: "${SHOP}-default" }
  backend: { internal: true }
