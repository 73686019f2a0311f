# Functions for the scripts that configure, format or start a node.

# The default cluster id of Apache Kafka's image.
DEFAULT_CLUSTER_ID=5L6g3nShT-eMCtK--X86sw
# The file in which `kafka-storage format` leaves its arguments. The broker formats the directory with them at its first start.
FORMAT_FILE=holdfast-format.properties
QUORUM_KEYS='controller.quorum.(voters|bootstrap.servers)'

# export_literal NAME TEXT: exports a KAFKA_* variable whose value means exactly TEXT, although the broker reads it
# like a value in a properties file.
export_literal() {
  export "$1=$(printf '%s\n' "$2" | sed 's/\\/&&/g; s/\r/\\r/g; $!s/$/\\n/' | tr -d '\n')"
}

# Exports the configs that Kafka's images derive from other variables.
export_derived_configs() {
  # The listeners default to the ports of the advertised listeners.
  if [ -z "${KAFKA_LISTENERS-}" ] && [ -n "${KAFKA_ADVERTISED_LISTENERS-}" ]; then
    KAFKA_LISTENERS=$(printf '%s\n' "$KAFKA_ADVERTISED_LISTENERS" | sed 's|://[^,]*:|://:|g')
    export KAFKA_LISTENERS
  fi

  # KAFKA_SSL_*_FILENAME names a store in /etc/kafka/secrets, and KAFKA_SSL_*_CREDENTIALS a file there that holds its password.
  for prefix in KAFKA_SSL_KEYSTORE KAFKA_SSL_KEY KAFKA_SSL_TRUSTSTORE; do
    store=$(printenv "${prefix}_FILENAME" || true)
    credentials=$(printenv "${prefix}_CREDENTIALS" || true)
    unset "${prefix}_FILENAME" "${prefix}_CREDENTIALS"
    [ -z "$store" ] || export_literal "${prefix}_LOCATION" "/etc/kafka/secrets/$store"
    [ -n "$credentials" ] || continue
    password=$(cat "/etc/kafka/secrets/$credentials") || {
      echo "${prefix}_CREDENTIALS must name a readable file in /etc/kafka/secrets" >&2
      exit 78
    }
    export_literal "${prefix}_PASSWORD" "$password"
  done
}

# Prints the KAFKA_* variables as a properties file, each on one line. The names map to keys as in
# src/server/config/environment.ts, which test/unit/docker.test.ts checks. Only a value with a backslash or several
# lines needs the broker's parser, which takes longer to start, and fails if the broker would reject the value.
environment_configs() {
  lines=$(awk 'BEGIN {
    for (name in ENVIRON) {
      if (name !~ /^KAFKA_/ || name ~ /_OPTS$|_LOG4J_|^KAFKA_(JMX_|VERSION$)/) continue
      key = tolower(substr(name, 7))
      gsub(/_/, ".", key); gsub(/\.\.\./, "-", key); gsub(/\.\./, "_", key)
      value = ENVIRON[name]
      gsub(/^[ \t]+|[ \t\r\n]+$/, "", value)
      if (value ~ /[\\\r\n]/) exit 1
      print key "=" value
    }
  }') || lines=$(node /opt/holdfast/docker/environment-configs.cjs) || return
  printf '%s\n' "$lines" | sort
}

# Unsets the variables that set one of Kafka's configs. Kafka's own scripts read only the file that they are given.
unset_kafka_configs() {
  unset $(env | sed -n '/^KAFKA_HOLDFAST_/d; s/^\(KAFKA_[A-Za-z0-9_]*\)=.*/\1/p')
}

# load_configs FILE [--override KEY=VALUE]...: sets `configs` to KEY=VALUE lines from the file, if it exists, the variables
# and the arguments. A later line takes precedence.
load_configs() {
  variables=$(environment_configs) || exit
  configs=$(
    [ ! -e "$1" ] || sed -En '1s/^\xEF\xBB\xBF//; s/[[:space:]]*$//; s/^[[:space:]]*([a-z0-9.]+)[[:space:]=:]+/\1=/p' "$1"
    shift
    printf '\n%s' "$variables" "$@" | sed 's/^--override=//'
  )
}

# Prints the value of the last loaded config whose key matches a regular expression. Fails if there is none.
config() {
  printf '%s\n' "$configs" | grep -E "^($1) *=." | tail -n 1 | cut -d = -f 2- | grep .
}

# Prints the directory of the metadata log, according to the loaded configs.
metadata_directory() {
  { config metadata.log.dir || config log.dirs || config log.dir || echo /tmp/kafka-logs; } | cut -d , -f 1
}

# Whether `kafka-storage format` or a broker has formatted the metadata log directory of the loaded configs.
is_formatted() {
  [ -e "$(metadata_directory)/meta.properties" ] || [ -e "$(metadata_directory)/$FORMAT_FILE" ]
}

# Whether the variables give a node id, or the loaded configs a quorum. Otherwise single-node.properties applies.
is_cluster_node() {
  [ -n "${KAFKA_NODE_ID-}${KAFKA_BROKER_ID-}" ] || config "$QUORUM_KEYS" >/dev/null
}

# Exports the default cluster id, unless the loaded configs, CLUSTER_ID or the volume have one.
export_default_cluster_id() {
  config holdfast.cluster.id >/dev/null || is_formatted || export CLUSTER_ID="${CLUSTER_ID-$DEFAULT_CLUSTER_ID}"
}

# exec_broker FILE [--override KEY=VALUE]...: replaces this process with the broker. The user's configs must be loaded.
exec_broker() {
  # The image stands in for Kafka's, so a test that loses records on Kafka must lose them here too.
  [ -n "${KAFKA_HOLDFAST_PROFILE-}" ] || unset KAFKA_HOLDFAST_PROFILE # An empty one would override the file.
  config holdfast.profile >/dev/null || export KAFKA_HOLDFAST_PROFILE=kafka

  format_file=$(metadata_directory)/$FORMAT_FILE
  if [ -e "$format_file" ]; then
    if [ ! -r "$format_file" ]; then
      echo "User $(id -u) cannot read $format_file. Run kafka-storage format and the broker as the same user." >&2
      exit 78
    fi
    formatted_id=$(sed -n 's/^cluster.id=//p' "$format_file")
    if [ "${CLUSTER_ID:-$formatted_id}" != "$formatted_id" ]; then
      echo "Log directory $(metadata_directory) belongs to cluster $formatted_id, not to $CLUSTER_ID. Correct CLUSTER_ID, or use a new volume." >&2
      exit 78
    fi
    CLUSTER_ID=$formatted_id
    users=$(sed -n 's/^scram.credentials=//p' "$format_file")
    export CLUSTER_ID
    [ -z "$users" ] || export_literal KAFKA_HOLDFAST_BOOTSTRAP_SCRAM_CREDENTIALS "$users"
  fi
  exec node /opt/holdfast/bin/broker "$@"
}
