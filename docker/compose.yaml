# A three-node cluster in which every node is both broker and controller:
#
#   docker compose -f docker/compose.yaml up
#
# Clients on the host connect to 127.0.0.1:9092, :9192 or :9292. Containers on the `holdfast` network connect to
# node-1:19092, node-2:19092 or node-3:19092.
#
# The nodes have the durable profile: they fsync every write and have min.insync.replicas=2. For Apache Kafka's defaults
# and failure handling, put KAFKA_HOLDFAST_PROFILE=kafka before the command. Each profile has its own volumes, because
# a cluster keeps the min.insync.replicas of its first start.
#
# Add `--profile monitoring` before `up` to also start Prometheus (127.0.0.1:9090) and Grafana (127.0.0.1:3000).
#
# The controller port is PLAINTEXT, so any process that can reach it can pose as a node. It is therefore bound only on the
# `controllers` network. Do not attach other containers to that network, and do not publish port 9093.
name: holdfast

# node-1 builds the image from this repository. Never pull an image with the same name from a registry.
x-node: &node
  image: holdfast
  pull_policy: never
  # A clean shutdown fsyncs every log, which can take longer than Docker's default of 10 seconds.
  stop_grace_period: 2m

x-config: &config
  CLUSTER_ID: SG9sZGZhc3QtZG9ja2VyMQ
  KAFKA_HOLDFAST_PROFILE: ${KAFKA_HOLDFAST_PROFILE:-durable}
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@controller-1:9093,2@controller-2:9093,3@controller-3:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: OUTSIDE:PLAINTEXT,INSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: INSIDE
  # A node that has lost its volume rejoins the quorum as a voter automatically.
  KAFKA_CONTROLLER_QUORUM_AUTO_JOIN_ENABLE: "true"
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_LOG_DIRS: /var/lib/kafka/data
  # Uncomment to make `docker kill` simulate a power loss. By default it is a process crash.
  # KAFKA_HOLDFAST_DISK_PAGE_CACHE: process

services:
  node-1:
    <<: *node
    build:
      context: ..
      dockerfile: docker/Dockerfile
      args: [HOLDFAST_MAVEN_MIRROR]
    pull_policy: build
    ports: ["127.0.0.1:9092:9092"]
    networks:
      default: {}
      controllers:
        aliases: [controller-1]
    volumes: ["node-1:/var/lib/kafka/data"]
    environment:
      <<: *config
      KAFKA_NODE_ID: 1
      KAFKA_LISTENERS: OUTSIDE://:9092,INSIDE://:19092,CONTROLLER://controller-1:9093
      KAFKA_ADVERTISED_LISTENERS: OUTSIDE://127.0.0.1:9092,INSIDE://node-1:19092
  node-2:
    <<: *node
    ports: ["127.0.0.1:9192:9192"]
    networks:
      default: {}
      controllers:
        aliases: [controller-2]
    volumes: ["node-2:/var/lib/kafka/data"]
    environment:
      <<: *config
      KAFKA_NODE_ID: 2
      KAFKA_LISTENERS: OUTSIDE://:9192,INSIDE://:19092,CONTROLLER://controller-2:9093
      KAFKA_ADVERTISED_LISTENERS: OUTSIDE://127.0.0.1:9192,INSIDE://node-2:19092
  node-3:
    <<: *node
    ports: ["127.0.0.1:9292:9292"]
    networks:
      default: {}
      controllers:
        aliases: [controller-3]
    volumes: ["node-3:/var/lib/kafka/data"]
    environment:
      <<: *config
      KAFKA_NODE_ID: 3
      KAFKA_LISTENERS: OUTSIDE://:9292,INSIDE://:19092,CONTROLLER://controller-3:9093
      KAFKA_ADVERTISED_LISTENERS: OUTSIDE://127.0.0.1:9292,INSIDE://node-3:19092
  prometheus:
    profiles: [monitoring]
    image: prom/prometheus:v3.17.1
    ports: ["127.0.0.1:9090:9090"]
    volumes: ["../config/monitoring:/etc/prometheus:ro"]
  grafana:
    profiles: [monitoring]
    image: grafana/grafana:13.2.3
    depends_on: [prometheus]
    ports: ["127.0.0.1:3000:3000"]
    volumes:
      - ../config/monitoring/grafana/datasources:/etc/grafana/provisioning/datasources:ro
      - ../config/monitoring/grafana/dashboards:/etc/grafana/provisioning/dashboards:ro
    environment:
      # Open the dashboard without a login.
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/provisioning/dashboards/durability.json

networks:
  default:
    name: holdfast
  controllers:
    internal: true

volumes:
  node-1:
    name: ${COMPOSE_PROJECT_NAME}_${KAFKA_HOLDFAST_PROFILE:-durable}-1
  node-2:
    name: ${COMPOSE_PROJECT_NAME}_${KAFKA_HOLDFAST_PROFILE:-durable}-2
  node-3:
    name: ${COMPOSE_PROJECT_NAME}_${KAFKA_HOLDFAST_PROFILE:-durable}-3
