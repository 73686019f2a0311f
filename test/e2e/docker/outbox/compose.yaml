# A shop: the API writes orders and their events to PostgreSQL, and Debezium sends the events to Kafka.
services:
  api:
    build: .
    init: true
    restart: unless-stopped
    ports: ["8080:8080"]
    environment:
      DATABASE_URL: postgres://postgres:example@db/postgres
      TOKEN_SECRET: not-for-production
      OUTBOX: ${OUTBOX:-in-transaction}
    depends_on:
      db: { condition: service_healthy }

  connect:
    image: holdfast-test-connect
    restart: unless-stopped
    ports: ["8083:8083"]
    environment:
      BOOTSTRAP_SERVERS: kafka:29092
      GROUP_ID: connect
      CONFIG_STORAGE_TOPIC: connect-configs
      OFFSET_STORAGE_TOPIC: connect-offsets
      STATUS_STORAGE_TOPIC: connect-statuses
      LOG_LEVEL: warn
      # By default, the tasks of a worker that has left stay unassigned for five minutes.
      CONNECT_SCHEDULED_REBALANCE_MAX_DELAY_MS: 0
    depends_on: [db, kafka]

  db:
    image: postgres:18-trixie
    ports: ["5432:5432"]
    environment:
      POSTGRES_PASSWORD: example
    volumes:
      - ./schema.sql:/docker-entrypoint-initdb.d/schema.sql
    healthcheck:
      test: pg_isready -h localhost -U postgres
      interval: 2s
      retries: 60

  kafka:
    image: apache/kafka:4.4.0
    ports: ["9092:9092"]
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: INTERNAL://:29092,HOST://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://kafka:29092,HOST://localhost:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,HOST:PLAINTEXT,CONTROLLER:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka:9093
