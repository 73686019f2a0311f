#!/bin/sh
# cub kafka-ready BROKERS SECONDS [-b HOST:PORT] [-c FILE]: waits until that many brokers respond. It is the one command of
# Confluent's "utility belt" that this image has. Confluent's newer images call it ub.
set -euf
. /opt/holdfast/docker/kafka/common.sh

usage="Usage: kafka-ready BROKERS SECONDS [-b HOST:PORT] [-c FILE]"
[ "${1-}" = kafka-ready ] || fail "Holdfast's image has only the command kafka-ready. To wait for another service, use nc -z HOST PORT."
shift

bootstrap= file= numbers=
while [ $# -gt 0 ]; do
  option=$1
  shift
  case $option in --*=*) set -- "${option#*=}" "$@" && option=${option%%=*} ;; esac
  case $option in -*) [ $# -gt 0 ] || fail "$option needs a value. $usage" ;; esac
  case $option in
    -b | --bootstrap*) bootstrap=$1 && shift ;;
    -c | --config) file=$1 && shift ;;
    -s | --security*) shift ;; # It selects a listener only among those that ZooKeeper lists.
    -z | --zookeeper*) fail "Holdfast runs only in KRaft mode, like Kafka 4. Use -b HOST:PORT." ;;
    --*) fail "Unknown option $option. $usage" ;;
    "" | *[!0-9]*) fail "Unknown argument. $usage" ;; # It may be a password.
    *) numbers="$numbers $option" ;;
  esac
done
[ -n "$bootstrap" ] || [ -z "$file" ] || bootstrap=$(sed -n 's/^bootstrap.servers *= *//p' "$file")
set -- $numbers
[ $# -eq 2 ] && [ -n "$bootstrap" ] || fail "$usage"
expected=$1
end=$(($(date +%s) + $2))

output=
while remaining=$((end - $(date +%s))) && [ "$remaining" -gt 0 ]; do
  output=$(timeout "$remaining" kafka-broker-api-versions --bootstrap-server "$bootstrap" ${file:+--command-config "$file"} 2>&1) || true
  # The line of a broker that does not respond ends in "-> ERROR".
  [ "$(echo "$output" | grep -c '(id: .* -> ($')" -lt "$expected" ] || exit 0
  sleep 1
done
echo "$output" | grep -E '\(id: |^[A-Z]|Exception' | head -n 10 >&2
fail "Fewer than $expected brokers responded at $bootstrap within $2 seconds."
