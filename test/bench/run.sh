#!/usr/bin/env bash
# Benchmarks Holdfast against Apache Kafka, alternating between them with the same clients on the same machine.
#
#   npm run bench -- [PART...]      startup throughput tls tail latency synced flush acks memory recovery partitions
#                                   held connections hostile cluster kit failover transactions rebalance audit
#                                   open-loop; default: all
#
# Run `npm run build` and test/support/kafka/setup.sh first. RUNS (default 3) is the number of rounds per part, and NODE the
# Node binary for Holdfast. Appends one JSON line per measurement to $OUT (default: a temporary file), then prints the table
# for docs/studies/benchmarks.md and the CPU use of other processes. Unless a part says otherwise, both brokers use their
# default config and one topic with one partition.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
. "$here/brokers.sh"

RUNS=${RUNS:-3}
parts=("$@")
[ ${#parts[@]} -gt 0 ] || parts=(startup throughput tls tail latency synced flush acks memory recovery partitions held connections hostile cluster kit failover transactions rebalance audit open-loop)

part_startup() {
  for round in $(seq "$RUNS"); do
    BOOTSTRAP=127.0.0.1:$KAFKA_PORT LABEL=kafka IDLE=5 "$kit/bench-startup.sh" | record
    rm -rf "$work/startup"
    BOOTSTRAP=127.0.0.1:$HOLDFAST_PORT LABEL=holdfast IDLE=5 FORMAT_CMD= \
      START_CMD="$(holdfast_command "$work/startup")" "$kit/bench-startup.sh" | record
  done
}

# The runs are long because the Java client's JIT compiler dominates the first seconds, which hides differences between
# the brokers.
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

# Throughput of the Java clients over TLS 1.3, with the same keystore for both brokers. TLS_RECORDS sets the volume.
part_tls() {
  local store=$work/tls.p12 records=${TLS_RECORDS:-600000}
  keytool -genkeypair -keystore "$store" -storepass benchmark -keyalg RSA -dname CN=broker -ext SAN=ip:127.0.0.1
  printf '%s\n' security.protocol=SSL "ssl.truststore.location=$store" ssl.truststore.password=benchmark \
    ssl.cipher.suites=TLS_AES_256_GCM_SHA384 >"$work/tls.properties"
  EXTRA=$(tls_configs $KAFKA_PORT ,CONTROLLER://127.0.0.1:29092) "$kit/single.sh" format
  "$kit/single.sh" start
  rm -rf "$work/data"
  start_holdfast $(printf -- '--override %s ' $(tls_configs $HOLDFAST_PORT))
  OUT=/dev/null over_tls bench-produce-java.sh N=$((records / 2)) ACKS=1 TUNING=tuned
  OUT=/dev/null over_tls bench-consume-java.sh N=$((records / 2))
  for round in $(seq "$RUNS"); do
    over_tls bench-produce-java.sh SIZE=1024 N="$records" ACKS=1 TUNING=tuned
    over_tls bench-consume-java.sh SIZE=1024 N="$records"
  done
  stop_all
}

tls_configs() { # PORT [,LISTENER]: prints the configs that add an SSL listener on the port after the plaintext PORT
  local listeners=PLAINTEXT://127.0.0.1:$1,SSL://127.0.0.1:$(($1 + 1))
  echo "listeners=$listeners${2:-} advertised.listeners=$listeners ssl.keystore.location=$store" \
    ssl.keystore.password=benchmark listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL
}

over_tls() { # SCRIPT [VAR=value ...]: like `pair`, with the measured client on the SSL listener
  for broker in $(in_turn); do
    select_broker "$broker"
    TAG='"protocol": "TLS"' measure "$broker" "$@" \
      CLIENT_BOOTSTRAP=127.0.0.1:$((${bootstrap##*:} + 1)) CLIENT_CONFIG="$work/tls.properties"
  done
}

part_tail() {
  start_both
  for round in $(seq "$RUNS"); do pair consume-tail.sh; done
  stop_all
}

part_latency() { latencies ""; }
part_synced() { latencies 1; }

latencies() { # FLUSH: ack and end-to-end latency at a fixed rate; 1 fsyncs every batch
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

disk_alone() { # RATE: the fsync latency of the disk itself, reported in Holdfast's column
  select_broker holdfast
  result bare-sync "\"rate\": $1" "$(node "$here/bare-sync.mjs" "$work/bare" "$1" 10)"
}

# Creates one topic with 1,000 partitions, and 1,000 topics with one.
part_partitions() {
  for round in $(seq "$RUNS"); do
    start_both
    pair bench-partitions.sh COUNT=1000
    stop_all
  done
}

# Latency, CPU time and memory with up to 10,000 idle partitions.
part_held() {
  start_both
  local count
  for count in 10 100 1000 10000; do
    on_both node "$here/partitions.mjs" create $count
    for round in $(seq "$RUNS"); do
      for broker in $(in_turn); do measure_loaded "$broker" partitions-held "\"partitions\": $count"; done
    done
    on_both node "$here/partitions.mjs" delete $count
  done
  stop_all
}

on_both() { # COMMAND...: runs it once per broker, with the broker's address as the last argument
  for broker in kafka holdfast; do
    select_broker $broker
    "$@" "$bootstrap"
  done
}

measure_loaded() { # BROKER BENCH 'fields': measures latency and memory under the current background load
  TAG=$3 measure "$1" bench-e2e.sh RATE=200 SECS=6 ACKS=all
  result "$2" "$3" "$(memory_of "$broker_pid")"
}

# Latency, CPU time and memory with many open connections.
part_connections() {
  ulimit -n "$(ulimit -Hn)"
  local count state
  start_both "" --override max.connections.per.ip=20000
  for count in 10 100 1000 5000; do
    for state in idle busy; do
      for round in $(seq "$RUNS"); do
        for broker in $(in_turn); do with_connections; done
      done
    done
  done
  stop_all
}

with_connections() { # measures $broker with $count connections in $state
  select_broker "$broker"
  coproc held { exec node "$here/connections.mjs" "$bootstrap" "$count" $state; }
  local holder=$held_PID in=${held[1]}
  read -r _ <&"${held[0]}"
  measure_loaded "$broker" connections "\"connections\": $count, \"state\": \"$state\""
  exec {in}>&-
  wait "$holder" || true
}

# Holdfast's end-to-end latency at 1,000 msg/s, with and without ATTACKERS (default 10000) hostile connections from
# test/e2e/hostile/attack.mjs. The attacker shares this machine and slows it down by itself. As a control, each attack is
# therefore also aimed at a process that only accepts connections.
part_hostile() {
  local count=${ATTACKERS:-10000} files kind
  files=$(ulimit -Hn)
  if [ "$files" != unlimited ] && [ "$files" -lt $((2 * count)) ]; then
    echo "Skipping part hostile: $count connections need $((2 * count)) open files, but ulimit -Hn is $files" >&2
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
      with_attack_elsewhere
      with_attack broker $HOLDFAST_PORT
      result "hostile-memory" "\"attack\": \"$kind\", \"connections\": $count" "$(memory_of "$broker_pid")"
    done
  done
  stop_all
  node "$here/hostile-table.mjs" "$OUT"
}

with_attack() { # TARGET PORT: measures the broker while $count connections of $kind attack PORT
  coproc attack { exec node "$root/test/e2e/hostile/attack.mjs" "$2" "$kind" "$count"; }
  local attacker=$attack_PID in=${attack[1]}
  read -r _ <&"${attack[0]}"
  TAG="\"attack\": \"$kind\", \"target\": \"$1\", \"connections\": $count" measure holdfast bench-e2e.sh RATE=1000 SECS=12 ACKS=all
  exec {in}>&-
  wait "$attacker" || true
}

with_attack_elsewhere() {
  local port_fd port bystander
  exec {port_fd}< <(exec timeout 120 node -e '
    const server = net.createServer({ pauseOnConnect: true });
    server.listen({ port: 0, host: "127.0.0.1", backlog: 4096 }, () => console.log(`${server.address().port}`));')
  bystander=$!
  read -r port <&"$port_fd"
  with_attack elsewhere "$port"
  kill "$bystander"
  exec {port_fd}<&-
}

# Throughput when both brokers fsync every batch before acknowledging it.
part_flush() {
  start_both 1
  for round in $(seq "$RUNS"); do
    TAG='"flush": 1' pair bench-produce-java.sh SIZE=1024 N=1000000 ACKS=all TUNING=default
    TAG='"flush": 1' pair bench-produce-java.sh SIZE=1024 N=3000000 ACKS=all TUNING=tuned
  done
  stop_all
}

# Acks per second with an fsync per batch and 32 producers that each send one record at a time.
part_acks() {
  start_both 1
  for round in $(seq "$RUNS"); do
    for broker in $(in_turn); do
      select_broker "$broker"
      local topic=acks-$round
      BOOTSTRAP=$bootstrap PATH=$PATH bash -c ". '$kit/env.sh'; topic_create $topic 1 1"
      result "sync-producers" '"producers": 32, "flush": 1, "acks": "all", "size": 1024' \
        "$(cd "$here" && node --import tsx sync-producers.mjs "$bootstrap" "$topic" 32 10)"
    done
  done
  stop_all
}

# Holdfast's memory after 5 GB from librdkafka, which sends batches of up to 1 MB.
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

# Holdfast's recovery time after kill -9, for one unflushed 1 GiB segment of 16 KiB batches.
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

# Three nodes and three replicas: the time from startup to the first ack, idle memory, and then throughput and latency, both
# without fsync and with every batch fsynced on every replica.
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

first_ack() { # BROKER: starts its cluster on an otherwise idle machine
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

# What a test waits for: startCluster() beside three Kafka nodes whose storage is already formatted.
part_kit() {
  nodes=3
  for round in $(seq "$RUNS"); do
    in_cluster kafka "$kit/cluster.sh" wipe
    in_cluster kafka "$kit/cluster.sh" format
    result test-kit '"nodes": 3' \
      "$(in_cluster kafka node "$here/test-kit.mjs" kafka "$bootstrap" "$kit/cluster.sh" start)"
    in_cluster kafka "$kit/cluster.sh" stop
    select_broker holdfast
    result test-kit '"nodes": 3' "$("${NODE:-node}" "$here/test-kit.mjs" holdfast)"
  done
  stop_all
}

# The longest gap between acks at 1,000 msg/s when a node is killed or paused.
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

# Transactions of 100 records on three nodes: the rate and the commit latency, and then the time from kill -9 of the
# coordinator to the next commit.
part_transactions() {
  start_clusters transactions.sh CASE=rate WARM_UP=20 SECS=1
  for round in $(seq "$RUNS"); do pair transactions.sh CASE=rate; done
  for round in $(seq "$RUNS"); do
    for broker in $(in_turn); do in_cluster "$broker" CASE=failover "$here/transactions.sh" | record; done
  done
  stop_all
}

# A KIP-848 group of 50 Java consumers on 200 partitions: the time from one consumer's close to a stable assignment. Members
# learn of a change at their next heartbeat, so it runs with an interval of 200 ms and then with the default of 5 s.
part_rebalance() {
  local config=group.consumer.min.heartbeat.interval.ms=200
  rm -rf "$work/data"
  EXTRA=$config "$kit/single.sh" format
  "$kit/single.sh" start
  start_holdfast --override $config
  pair rebalance.sh HEARTBEAT_MS=200 LEAVES=$((2 * RUNS - 1))
  pair rebalance.sh HEARTBEAT_MS=5000 LEAVES="$RUNS"
  stop_all
}

# A test cluster's throughput with the ledger on and off, and the time of an audit. AUDIT_RECORDS reduces the volume.
part_audit() {
  select_broker holdfast
  local ledger measured records=${AUDIT_RECORDS:-1000000}
  for round in $(seq "$RUNS"); do
    for ledger in on off; do
      measured=$("${NODE:-node}" "$here/audit.mjs" throughput "$peers/rdperf" $ledger $((records / 2)) 1024)
      result audit-ledger "\"ledger\": \"$ledger\", \"size\": 1024" "$measured"
    done
    measured=$("${NODE:-node}" "$here/audit.mjs" audit "$peers/rdperf" "$records" 100)
    result audit "\"records\": $records, \"size\": 100" "$measured"
  done
}

# End-to-end latency at fixed rates on 1 to 5,000 partitions. open-loop/README.md has the options.
part_open-loop() {
  local status=0
  RUNS=$RUNS TMPDIR=$work node --import tsx "$here/open-loop/main.ts" "$OUT" || status=$?
  node --import tsx "$here/open-loop/report.ts" "$OUT"
  return $status
}

# Cover the parts that do not use `measure` or pass no N.
touch_memory N=5000000

for part in "${parts[@]}"; do
  echo "$(date +%T) part $part" >&2
  "part_$part"
done
node "$here/table.mjs" "$OUT"
