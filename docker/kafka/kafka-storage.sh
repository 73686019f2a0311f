#!/bin/sh
# kafka-storage COMMAND: `format` leaves its arguments in the metadata log directory, because Holdfast formats its
# directories itself. `random-uuid` needs no JVM. The other commands only read, and are Kafka's own.
set -euf
. /opt/holdfast/docker/kafka/common.sh
. /opt/holdfast/docker/config.sh

USAGE="Usage: kafka-storage format -t CLUSTER_ID -c FILE [--ignore-formatted] [--standalone] [--add-scram USER]..."

# Like Kafka's, the id does not start with a dash, which would make it an option.
random_uuid() {
  head -c 16 /dev/urandom | base64 | tr '+/' '-_' | sed 's/==$//; s/^-/A/'
}

parse_format_arguments() {
  cluster_id= file= users= is_standalone=false may_be_formatted=false
  while [ $# -gt 0 ]; do
    option=$1
    shift
    case $option in --*=*) set -- "${option#*=}" "$@" && option=${option%%=*} ;; esac
    case $option in
      -t | --cluster-id | -c | --config | -S | --add-scram) [ $# -gt 0 ] || fail "$option needs a value." ;;
    esac
    case $option in
      -t | --cluster-id) cluster_id=$1 && shift ;;
      -c | --config) file=$1 && shift ;;
      -S | --add-scram)
        user=$(printf %s "$1" | node $SCRIPTS/salt-scram-password.cjs)
        users=${users:+$users,}$user && shift
        ;;
      -h | --help) echo "$USAGE" && exit ;;
      -g | --ignore-formatted) may_be_formatted=true ;;
      -s | --standalone) is_standalone=true ;;
      -N | --no-initial-controllers) ;; # As in Kafka, the node then finds the quorum through its config.
      -I | --initial-controllers) fail "Holdfast does not support $option. List the controllers in controller.quorum.voters instead." ;;
      -r | --release-version | -f | --feature) fail "Holdfast does not support $option. Remove it: a cluster starts with its latest features." ;;
      --*) fail "Unknown option $option. $USAGE" ;;
      *) fail "Unknown argument. $USAGE" ;; # It may be a password.
    esac
  done
  [ -n "$cluster_id" ] || fail "format needs --cluster-id. Generate one with: kafka-storage random-uuid"
  [ -r "$file" ] || fail "format needs --config with a readable server.properties, but got \"$file\"."
}

# Holdfast founds a quorum if its config names no other controller, so the config must agree with --standalone.
check_quorum() {
  controllers=$(config "$QUORUM_KEYS" || true)
  if [ -z "$controllers" ]; then
    $is_standalone || ! config process.roles >/dev/null || fail "$file names no controller. Set controller.quorum.voters, or pass --standalone."
  elif $is_standalone; then
    host=${controllers##*[@/]}
    own_hosts="//localhost: //127.0.0.1: //$(hostname): $(config listeners || true) $(config advertised.listeners || true)"
    case $controllers in *,*) ;; *) case $own_hosts in *"//${host%:*}:"*) return ;; esac ;; esac
    fail "With --standalone, $file must name no other controller than this node, as in localhost:9093. For several, set controller.quorum.voters."
  fi
}

# Prints the user who presumably runs the broker of a directory: its owner, or the image's user if root owns it.
broker_user_of() {
  stat --format %u "$1" | sed 's/^0$/appuser/'
}

format() {
  parse_format_arguments "$@"
  unset_kafka_configs
  load_configs "$file"
  check_quorum
  directory=$(metadata_directory)
  if is_formatted; then
    $may_be_formatted || fail "Log directory $directory is already formatted. Use --ignore-formatted to ignore this directory."
    echo "All of the log directories are already formatted."
    return
  fi
  mkdir -p "$directory"
  # A file with users is private, because a client can authenticate with a salted password too.
  if [ -n "$users" ]; then mode=600; else mode=644; fi
  install -m $mode /dev/null "$directory/$FORMAT_FILE.tmp"
  printf '%s\n' "cluster.id=$cluster_id" "scram.credentials=$users" >"$directory/$FORMAT_FILE.tmp"
  # An init container often runs as root, unlike the broker, which must read the file.
  [ "$(id -u)" != 0 ] || chown "$(broker_user_of "$directory")" "$directory/$FORMAT_FILE.tmp"
  mv "$directory/$FORMAT_FILE.tmp" "$directory/$FORMAT_FILE"
  echo "Formatting metadata directory $directory with cluster id $cluster_id."
}

case ${1-} in
  format)
    shift
    format "$@"
    ;;
  random-uuid) random_uuid ;;
  *) exec_java kafka.tools.StorageTool "$@" ;;
esac
