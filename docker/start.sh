#!/bin/sh
# Starts the broker with the same configuration sources as Apache Kafka's image: a mounted server.properties,
# overridden by KAFKA_* and CLUSTER_ID variables. It is also installed as /etc/kafka/docker/run, Kafka's start script.
set -eu

case ${1-} in
  "" | -* | *.properties) ;; # Arguments for bin/broker.
  cluster)
    shift
    exec /opt/holdfast/docker/cluster.sh "$@"
    ;;
  *) exec "$@" ;; # A command replaces the broker, as in Kafka's image. Testcontainers passes `sh -c`.
esac
cd /opt/holdfast

# As in Kafka's image, the listeners default to the ports of the advertised listeners.
if [ -z "${KAFKA_LISTENERS-}" ] && [ -n "${KAFKA_ADVERTISED_LISTENERS-}" ]; then
  KAFKA_LISTENERS=$(echo "$KAFKA_ADVERTISED_LISTENERS" | sed 's|://[^,]*:|://:|g')
  export KAFKA_LISTENERS
fi

# As in Kafka's image, KAFKA_SSL_*_FILENAME names a store in /etc/kafka/secrets, and KAFKA_SSL_*_CREDENTIALS a file there
# that holds its password.
for prefix in KAFKA_SSL_KEYSTORE KAFKA_SSL_KEY KAFKA_SSL_TRUSTSTORE; do
  store=$(printenv "${prefix}_FILENAME" || true)
  credentials=$(printenv "${prefix}_CREDENTIALS" || true)
  unset "${prefix}_FILENAME" "${prefix}_CREDENTIALS"
  [ -z "$store" ] || export "${prefix}_LOCATION=/etc/kafka/secrets/$store"
  [ -n "$credentials" ] || continue
  password=$(cat "/etc/kafka/secrets/$credentials") || {
    echo "${prefix}_CREDENTIALS must name a readable file in /etc/kafka/secrets" >&2
    exit 78
  }
  export "${prefix}_PASSWORD=$password"
done

case ${1-} in
  --help-config | [!-]*) ;; # The user wants help or has named a config file.
  *)
    if [ -e /mnt/shared/config/server.properties ]; then
      file=/mnt/shared/config/server.properties
      # Apply the defaults of node.properties to keys that the mounted file does not set.
      if ! grep -Eq '^ *log\.dirs? *[=:]' "$file" && [ -z "${KAFKA_LOG_DIRS-}${KAFKA_LOG_DIR-}" ]; then
        export KAFKA_LOG_DIR=/var/lib/kafka/data
      fi
      if ! grep -Eq '^ *holdfast\.cluster\.id *[=:]' "$file"; then
        export CLUSTER_ID="${CLUSTER_ID-5L6g3nShT-eMCtK--X86sw}"
      fi
    elif [ -n "${KAFKA_NODE_ID-}${KAFKA_BROKER_ID-}" ] ||
      [ -n "${KAFKA_CONTROLLER_QUORUM_VOTERS-}${KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS-}" ] ||
      printf '%s\n' "$@" | grep -Eq 'controller\.quorum\.(voters|bootstrap\.servers) *=.'; then
      file=docker/node.properties
    else
      file=docker/single-node.properties
    fi
    set -- "$file" "$@"
    ;;
esac
exec node bin/broker "$@"
