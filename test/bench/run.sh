#!/usr/bin/env bash
# Holdfast and Apache Kafka side by side: the same clients, the same machine, one run, taken in turn.
#
#   npm run bench -- [PART...]      startup throughput tail latency synced flush acks memory recovery partitions
#                                   held connections hostile cluster failover; default: all
#
# RUNS (3): rounds of each part. NODE (node): what runs Holdfast. Needs `npm run build`, and
# test/bench/kafka/setup.sh to have run. Appends one JSON line a measurement to $OUT (default: a temporary file)
# and prints the tables of docs/benchmarks.md at the end, with what other processes took of the machine
# meanwhile. Default settings on both sides, one topic, one partition, if a part does not say otherwise.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
. "$here/brokers.sh"

RUNS=${RUNS:-3}
parts=("$@")
[ ${#parts[@]} -gt 0 ] || parts=(startup throughput tail latency synced flush acks memory recovery partitions held connections hostile cluster failover)

part_startup() {
  for round in $(seq "$RUNS"); do
    BOOTSTRAP=127.0.0.1:$KAFKA_PORT LABEL=kafka IDLE=5 "$kit/bench-startup.sh" | record
    rm -rf "$work/startup"
    BOOTSTRAP=127.0.0.1:$HOLDFAST_PORT LABEL=holdfast IDLE=5 FORMAT_CMD= \
      START_CMD="$(holdfast_command "$work/startup")" "$kit/bench-startup.sh" | record
  done
}

# Long runs: for its first seconds a Java client compiles itself, on the processors that it shares with the broker, and
# both brokers look alike.
part_throughput() {
  start_both
  for round in $(seq "$RUNS"); do
    pair bench-produce-java.sh SIZE=1024 N=1000000 ACKS=1 TUNING=default
    pair bench-produce-java.sh SIZE=1024 N=3000000 ACKS=1 TUNING=tuned
    pair bench-produce-java.sh SIZE=100 N=5000000 ACKS=1 TUNING=default
    pair bench-produce-java.sh SIZE=100 N=10000000 ACKS=1 TUNING=tuned
    pair bench-rdkafka.sh SIZE=1024 N=1500000 ACKS=all
    pair bench-node.sh SIZE=1024 N=300000 BATCH=100 ACKS=all
    pair bench-consume-java.sh SIZE=1024 N=2000000
  done
  stop_all
}

part_tail() {
  start_both
  for round in $(seq "$RUNS"); do pair consume-tail.sh; done
  stop_all
}

part_latency() { latencies ""; }
part_synced() { latencies 1; }

latencies() { # FLUSH: from produce() to the ack, and to the consumer, at a fixed rate; with 1 every batch is synced
  local flush=$1 rate
  start_both $flush
  for round in $(seq "$RUNS"); do
    for rate in 200 1000; do
      TAG="\"rate\": $rate${flush:+, \"flush\": $flush}" pair bench-e2e.sh RATE=$rate SECS=12 ACKS=all
      [ -z "$flush" ] || disk_alone $rate
    done
  done
  stop_all
}

disk_alone() { # RATE: what no broker can be faster than; it stands in our column
  select_broker holdfast
  result bare-sync "\"rate\": $1" "$(node "$here/bare-sync.mjs" "$work/bare" "$1" 10)"
}

# One topic of a thousand partitions, a thousand topics of one.
part_partitions() {
  for round in $(seq "$RUNS"); do
    start_both
    pair bench-partitions.sh COUNT=1000
    stop_all
  done
}

# Latency, processor time and memory beside up to ten thousand partitions.
part_held() {
  start_both
  local count
  for count in 10 100 1000 10000; do
    on_both node "$here/partitions.mjs" create $count
    for round in $(seq "$RUNS"); do
      for broker in $(in_turn); do beside "$broker" partitions-held "\"partitions\": $count"; done
    done
    on_both node "$here/partitions.mjs" delete $count
  done
  stop_all
}

on_both() { # COMMAND...: with the address of each broker as its last argument
  for broker in kafka holdfast; do
    select_broker $broker
    "$@" "$bootstrap"
  done
}

beside() { # BROKER BENCH 'fields': a point of a curve
  TAG=$3 measure "$1" bench-e2e.sh RATE=200 SECS=6 ACKS=all
  result "$2" "$3" "$(memory_of "$broker_pid")"
}

# Latency, processor time and memory beside many connections.
part_connections() {
  ulimit -n "$(ulimit -Hn)"
  local count state
  start_both "" --override max.connections.per.ip=20000
  for count in 10 100 1000 5000; do
    for state in idle busy; do
      for round in $(seq "$RUNS"); do
        for broker in $(in_turn); do beside_connections; done
      done
    done
  done
  stop_all
}

beside_connections() { # $count of them to $broker, in that $state
  select_broker "$broker"
  coproc held { exec node "$here/connections.mjs" "$bootstrap" "$count" $state; }
  local holder=$held_PID in=${held[1]}
  read -r _ <&"${held[0]}"
  beside "$broker" connections "\"connections\": $count, \"state\": \"$state\""
  exec {in}>&-
  wait "$holder" || true
}

# From produce() to the consumer at 1,000 msg/s: alone, and beside ATTACKERS (10000) connections that nobody asked for
# (test/e2e/hostile/attack.mjs). Ours only. A real attacker is on another machine, and this one is disturbed by him and by his sockets
# whomever they lead to: so each attack is also aimed elsewhere, at a process that accepts and does no more.
part_hostile() {
  local count=${ATTACKERS:-10000} files kind
  files=$(ulimit -Hn)
  if [ "$files" != unlimited ] && [ "$files" -lt $((2 * count)) ]; then
    echo "part hostile is skipped: $count connections need $((2 * count)) open files, ulimit -Hn says $files" >&2
    return
  fi
  ulimit -n "$files"
  rm -rf "$work/data"
  start_holdfast
  OUT=/dev/null measure holdfast bench-rdkafka.sh N=300000
  OUT=/dev/null measure holdfast bench-e2e.sh RATE=1000 SECS=8 ACKS=all
  for round in $(seq "$RUNS"); do
    for kind in silent garbage trickle; do
      TAG="\"attack\": \"none\", \"before\": \"$kind\"" measure holdfast bench-e2e.sh RATE=1000 SECS=12 ACKS=all
      beside_attack_elsewhere
      beside_attack broker $HOLDFAST_PORT
      result "hostile-memory" "\"attack\": \"$kind\", \"connections\": $count" "$(memory_of "$broker_pid")"
    done
  done
  stop_all
  node "$here/hostile-table.mjs" "$OUT"
}

beside_attack() { # TARGET PORT: the broker's latency while $count connections of $kind go there
  coproc attack { exec node "$root/test/e2e/hostile/attack.mjs" "$2" "$kind" "$count"; }
  local attacker=$attack_PID in=${attack[1]}
  read -r _ <&"${attack[0]}"
  TAG="\"attack\": \"$kind\", \"target\": \"$1\", \"connections\": $count" measure holdfast bench-e2e.sh RATE=1000 SECS=12 ACKS=all
  exec {in}>&-
  wait "$attacker" || true
}

beside_attack_elsewhere() {
  local said port bystander
  exec {said}< <(exec timeout 120 node -e '
    const server = net.createServer({ pauseOnConnect: true });
    server.listen({ port: 0, host: "127.0.0.1", backlog: 4096 }, () => console.log(`${server.address().port}`));')
  bystander=$!
  read -r port <&"$said"
  beside_attack elsewhere "$port"
  kill "$bystander"
  exec {said}<&-
}

# Every batch synced before its ack, on both sides.
part_flush() {
  start_both 1
  for round in $(seq "$RUNS"); do
    TAG='"flush": 1' pair bench-produce-java.sh SIZE=1024 N=1000000 ACKS=all TUNING=default
    TAG='"flush": 1' pair bench-produce-java.sh SIZE=1024 N=3000000 ACKS=all TUNING=tuned
  done
  stop_all
}

# The same with 32 producers that send one record at a time (linger 0).
part_acks() {
  start_both 1
  for round in $(seq "$RUNS"); do
    for broker in $(in_turn); do
      select_broker "$broker"
      local topic=acks-$round
      BOOTSTRAP=$bootstrap PATH=$PATH bash -c ". '$kit/env.sh'; topic_create $topic 1 1"
      result "sync-producers" '"producers": 32, "flush": 1, "acks": "all", "size": 1024' \
        "$(node "$here/sync-producers.mjs" "$bootstrap" "$topic" 32 10)"
    done
  done
  stop_all
}

# Default settings; librdkafka sends batches of up to 1 MB.
part_memory() {
  start_holdfast
  select_broker holdfast
  BOOTSTRAP=$bootstrap bash -c ". '$kit/env.sh'; topic_create memory 1 1"
  local gigabyte
  for gigabyte in 1 2 3 4 5; do
    "$peers/rdperf" produce "$bootstrap" memory 1000000 1024 acks=all linger.ms=5 >/dev/null
  done
  result "memory" '"gb": 5, "size": 1024' "$(memory_of "$broker_pid")"
  stop_all
}

# 1 GiB in 16 KiB batches that was never synced, in one segment; killed, and started again.
part_recovery() {
  for round in $(seq "$RUNS"); do
    rm -rf "$work/data"
    start_holdfast "--override log.segment.bytes=2000000000"
    select_broker holdfast
    BOOTSTRAP=$bootstrap bash -c ". '$kit/env.sh'; topic_create recovery 1 1"
    "$peers/rdperf" produce "$bootstrap" recovery 1048576 1024 acks=all linger.ms=5 \
      batch.size=16384 batch.num.messages=15 >/dev/null
    kill -9 "$holdfast_pid"
    wait "$holdfast_pid" 2>/dev/null || true
    : >"$work/holdfast.log"
    local start_ms
    start_ms=$(date +%s%3N)
    start_holdfast "--override log.segment.bytes=2000000000"
    start_ms=$(($(date +%s%3N) - start_ms))
    result "recovery" "\"gib\": 1, \"size\": 16384, \"start_ms\": $start_ms" \
      "$(node "$here/recovery-time.mjs" "$work/holdfast.log")"
    stop_all
  done
}

# Three nodes of each, three replicas: from nothing to the first ack, and what they have of memory when idle; then throughput and
# latency, without syncs and with every batch synced on every replica.
part_cluster() {
  nodes=3
  for round in $(seq "$RUNS"); do
    for broker in $(in_turn); do first_ack "$broker"; done
  done
  start_clusters
  local flush
  for round in $(seq "$RUNS"); do
    for flush in "" 1; do
      local TAG="\"nodes\": 3${flush:+, \"flush\": $flush}" configs=${flush:+flush.messages=$flush}
      pair bench-produce-java.sh RF=3 CONFIGS=$configs SIZE=1024 N=120000 ACKS=all TUNING=default
      pair bench-produce-java.sh RF=3 CONFIGS=$configs SIZE=1024 N=500000 ACKS=all TUNING=tuned
      pair bench-e2e.sh RF=3 CONFIGS=$configs RATE=200 SECS=8 ACKS=all
    done
  done
  stop_all
}

first_ack() { # BROKER: its three nodes, started while nothing else runs
  in_cluster "$1" "$kit/cluster.sh" wipe
  in_cluster "$1" "$kit/cluster.sh" format
  local start_ms ack_ms client
  exec {client}< <(exec node "$here/first-ack.mjs" "$bootstrap")
  read -r _ <&"$client"
  start_ms=$(date +%s%3N)
  in_cluster "$1" "$kit/cluster.sh" start
  read -r ack_ms <&"$client"
  exec {client}<&-
  sleep 5
  select_broker "$1"
  result first-ack '"nodes": 3' "{\"first_ack_ms\": $((ack_ms - start_ms))}"
  result idle '"nodes": 3' "$(memory_of $broker_pid)"
  in_cluster "$1" "$kit/cluster.sh" stop
}

# From one ack to the next at 1,000 msg/s, when a node is killed (kill -9) or paused in between.
part_failover() {
  start_clusters
  local victim
  for round in $(seq "$RUNS"); do
    for victim in leader follower both pause; do
      for broker in $(in_turn); do
        in_cluster "$broker" CASE=$victim RATE=1000 SECS=8 KILL_AT=3 "$kit/bench-failover.sh" | record
      done
    done
  done
  stop_all
}

# For what does not go through `measure`, or names no N.
touch_memory N=5000000

for part in "${parts[@]}"; do
  echo "$(date +%T) part $part" >&2
  "part_$part"
done
node "$here/table.mjs" "$OUT"
