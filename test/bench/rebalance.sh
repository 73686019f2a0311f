#!/bin/bash
# Runs Rebalance.java with four partitions per member. Takes HEARTBEAT_MS, LEAVES and MEMBERS (default 50).
set -eo pipefail
. "$(dirname "$0")/kafka/lib.sh"
topic=rebalance-$$-$RANDOM members=${MEMBERS:-50}

topic_create $topic $((4 * members)) 1
# The client's optimizing compiler would compete with the broker for the cores.
kcls -XX:TieredStopAtLevel=1 "$HERE/../Rebalance.java" "$BOOTSTRAP" $topic $((4 * members)) "$members" "$HEARTBEAT_MS" "$LEAVES" |
  sed "s/^{/{\"bench\": \"rebalance\", \"label\": \"$LABEL\", /"
topic_delete $topic
