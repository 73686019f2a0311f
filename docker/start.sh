#!/bin/sh
# Starts the broker with the same configuration sources as Apache Kafka's image: a mounted server.properties,
# overridden by KAFKA_* and CLUSTER_ID variables. The start scripts of Apache's and Confluent's images link to it.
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
  --help* | --version | [!-]*) exec node bin/broker "$@" ;; # The user wants help or has named a config file.
esac

# The user's configs as KEY=VALUE, from the variables, the mounted file and the arguments.
mounted=/mnt/shared/config/server.properties
configs=$(
  env | sed -n 's/^KAFKA_//p' | grep -Ev '^([A-Z4_]*OPTS=|[A-Z_]*LOG4J_|JMX_|VERSION=)' | tr 'A-Z_' 'a-z.'
  [ ! -e $mounted ] || sed -En 's/^[[:space:]]*([a-z0-9.]+)[[:space:]=:]+/\1=/p' $mounted
  printf '\n%s' "$@" | sed 's/^--override=//'
)

# Whether the user has set a config whose key matches a regular expression.
is_set() {
  printf '%s\n' "$configs" | grep -Eq "^($1) *=."
}

quorum='controller.quorum.(voters|bootstrap.servers)'
if [ -e $mounted ]; then
  file=$mounted
  # Apply the defaults of node.properties to keys that the mounted file does not set.
  is_set 'log.dirs?' || export KAFKA_LOG_DIR=/var/lib/kafka/data
  is_set holdfast.cluster.id || export CLUSTER_ID="${CLUSTER_ID-5L6g3nShT-eMCtK--X86sw}"
elif [ -n "${KAFKA_NODE_ID-}${KAFKA_BROKER_ID-}" ] || is_set "$quorum"; then
  file=docker/node.properties
else
  file=docker/single-node.properties
fi

# A set-up that is broken with Kafka's image must not look sound with this one.
if ! is_set 'log.dirs?'; then
  echo "WARN log.dirs is not set, so the data is in the volume /var/lib/kafka/data. The image apache/kafka would write to" \
    "/tmp instead, and lose the data when the container is recreated. Set KAFKA_LOG_DIRS=/var/lib/kafka/data." >&2
fi
missing=
is_set 'node.id|broker.id' || missing="$missing, KAFKA_NODE_ID"
is_set process.roles || missing="$missing, KAFKA_PROCESS_ROLES"
is_set controller.listener.names || missing="$missing, KAFKA_CONTROLLER_LISTENER_NAMES"
is_set "$quorum" || missing="$missing, KAFKA_CONTROLLER_QUORUM_VOTERS"
if [ -n "$missing" ] && printf '%s\n' "$configs" | grep -v '^holdfast\.' | grep -q =; then
  echo "WARN The image apache/kafka would not start with this configuration, because it drops its default file once any" \
    "config is set. Also set ${missing#, }." >&2
fi

exec node bin/broker "$file" "$@"
