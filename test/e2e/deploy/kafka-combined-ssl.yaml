# Apache Kafka's SSL example (docker/examples/docker-compose-files/cluster/combined/ssl) with identical config.
# IMAGE selects the image, SECRETS the folder with the stores, and PORT_<node id> overrides a host port.
x-settings: &settings
  KAFKA_CONTROLLER_QUORUM_VOTERS: "1@kafka-1:29092,2@kafka-2:29092,3@kafka-3:29092"
  KAFKA_SECURITY_PROTOCOL: "SSL"
  KAFKA_PROCESS_ROLES: "broker,controller"
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: "SSL:SSL,CONTROLLER:PLAINTEXT,SSL-INTERNAL:SSL"
  KAFKA_INTER_BROKER_LISTENER_NAME: "SSL-INTERNAL"
  KAFKA_CONTROLLER_LISTENER_NAMES: "CONTROLLER"
  CLUSTER_ID: "4L6g3nShT-eMCtK--X86sw"
  KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
  KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
  KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: 1
  KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: 1
  KAFKA_LOG_DIRS: "/tmp/kraft-combined-logs"
  KAFKA_SSL_KEYSTORE_FILENAME: "kafka01.keystore.jks"
  KAFKA_SSL_KEYSTORE_CREDENTIALS: "kafka_keystore_creds"
  KAFKA_SSL_KEY_CREDENTIALS: "kafka_ssl_key_creds"
  KAFKA_SSL_TRUSTSTORE_FILENAME: "kafka.truststore.jks"
  KAFKA_SSL_TRUSTSTORE_CREDENTIALS: "kafka_truststore_creds"
  KAFKA_SSL_CLIENT_AUTH: "required"
  KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM: ""

services:
  kafka-1:
    image: ${IMAGE}
    hostname: kafka-1
    container_name: kafka-1
    ports: ["${PORT_1:-29093}:9093"]
    volumes: ["${SECRETS}:/etc/kafka/secrets"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_LISTENERS: "SSL://:9093,CONTROLLER://kafka-1:29092,SSL-INTERNAL://:19093"
      KAFKA_ADVERTISED_LISTENERS: "SSL://localhost:${PORT_1:-29093},SSL-INTERNAL://kafka-1:19093"
  kafka-2:
    image: ${IMAGE}
    hostname: kafka-2
    container_name: kafka-2
    ports: ["${PORT_2:-39093}:9093"]
    volumes: ["${SECRETS}:/etc/kafka/secrets"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_LISTENERS: "SSL://:9093,CONTROLLER://kafka-2:29092,SSL-INTERNAL://:19093"
      KAFKA_ADVERTISED_LISTENERS: "SSL://localhost:${PORT_2:-39093},SSL-INTERNAL://kafka-2:19093"
  kafka-3:
    image: ${IMAGE}
    hostname: kafka-3
    container_name: kafka-3
    ports: ["${PORT_3:-49093}:9093"]
    volumes: ["${SECRETS}:/etc/kafka/secrets"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 3
      KAFKA_LISTENERS: "SSL://:9093,CONTROLLER://kafka-3:29092,SSL-INTERNAL://:19093"
      KAFKA_ADVERTISED_LISTENERS: "SSL://localhost:${PORT_3:-49093},SSL-INTERNAL://kafka-3:19093"
