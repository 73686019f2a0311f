# Apache Kafka's SSL example (docker/examples/docker-compose-files/single-node/ssl) with identical config.
# IMAGE selects the image, SECRETS the folder with the stores, and PORT_<node id> overrides a host port.
services:
  broker:
    image: ${IMAGE}
    hostname: broker
    container_name: broker
    ports: ["${PORT_1:-9093}:9093"]
    volumes: ["${SECRETS}:/etc/kafka/secrets"]
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_LISTENERS: "SSL://:9093,CONTROLLER://:29093,SSL-INTERNAL://:19093"
      KAFKA_ADVERTISED_LISTENERS: "SSL://localhost:${PORT_1:-9093},SSL-INTERNAL://broker:19093"
      KAFKA_CONTROLLER_QUORUM_VOTERS: "1@broker:29093"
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
