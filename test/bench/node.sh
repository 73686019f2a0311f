#!/usr/bin/env bash
# One node of three, with the arguments of the one of Kafka's (test/bench/kafka/node.sh): node.sh format|exec ID 3 DATADIR
# As config/node-ID.properties has it, but at BROKER_PORT and CONTROLLER_PORT (of node 1; the others count up) and without its
# flush, which is left to the topics as on the other side.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
id=$2 data=$4
if [ "$1" = format ]; then
  mkdir -p "$data"
  exit
fi
voters=
for node in 1 2 3; do voters+=${voters:+,}$node@127.0.0.1:$((CONTROLLER_PORT - 1 + node)); done
exec "${NODE:-node}" "$root/bin/broker" "$root/config/node-$id.properties" \
  --override "listeners=PLAINTEXT://127.0.0.1:$((BROKER_PORT - 1 + id)),CONTROLLER://127.0.0.1:$((CONTROLLER_PORT - 1 + id))" \
  --override "controller.quorum.voters=$voters" \
  --override "log.dirs=$data" \
  --override holdfast.admin.address=127.0.0.1:0 \
  --override log.flush.interval.messages=9223372036854775807 \
  --override group.initial.rebalance.delay.ms=0
