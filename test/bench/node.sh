#!/usr/bin/env bash
# Usage: node.sh format|exec ID 3 DATADIR (the same arguments as test/bench/kafka/node.sh)
# Runs one Holdfast node of three with config/node-ID.properties, except for the ports and the flush policy. BROKER_PORT and
# CONTROLLER_PORT are node 1's ports; the other nodes count up. As for Kafka, flushing is off unless a topic enables it.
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
