# Sourced by run.sh: starts and stops the two brokers, and runs a script of the kit against one of them.
kit=$root/test/bench/kafka
peers=$HOME/.cache/holdfast-peers
work=$(mktemp -d)
OUT=${OUT:-$work/bench.jsonl}
export RUNDIR=$work/run
mkdir -p "$RUNDIR"

# With it every Node parses all certificate authorities before it runs a line: a tenth of a second that is not the broker's.
unset NODE_EXTRA_CA_CERTS

KAFKA_PORT=19092 # fixed in the kit
HOLDFAST_PORT=19192
nodes=1 # of each broker; 3: see start_clusters
holdfast_pid= bootstrap= broker= broker_pid= round=0

holdfast_command() { # the command line of a broker on the data directory $1, with the settings $2...
  local directory=$1; shift
  echo "${NODE:-node} $root/bin/broker --override node.id=1 --override listeners=PLAINTEXT://127.0.0.1:$HOLDFAST_PORT --override log.dirs=$directory --override offsets.topic.replication.factor=1 --override group.initial.rebalance.delay.ms=0 $*"
}

stop_all() {
  if [ $nodes = 3 ]; then stop_clusters; return; fi
  "$kit/single.sh" stop || true
  if [ -n "$holdfast_pid" ]; then kill "$holdfast_pid" 2>/dev/null || true; wait "$holdfast_pid" 2>/dev/null || true; fi
  holdfast_pid=
}
trap 'stop_all; [ -n "${KEEP:-}" ] || rm -rf "$work"' EXIT

wait_ready() { "$peers/venv/bin/python" "$kit/rawpoll.py" "127.0.0.1:$1" --brokers 1 --quiet; }

# In a session of its own, as single.sh starts Kafka: Linux shares the processors out by session first (sched_autogroup_enabled).
start_holdfast() { # settings...
  setsid $(holdfast_command "$work/data" "$@") >>"$work/holdfast.log" 2>&1 &
  holdfast_pid=$!
  wait_ready $HOLDFAST_PORT || { tail "$work/holdfast.log" >&2; return 1; }
}

# Both, with log.flush.interval.messages=$1 if it is not empty, and further settings of ours. The JIT of either is warm
# before anything counts.
start_both() {
  local flush=${1:-}; [ $# -eq 0 ] || shift
  rm -rf "$work/data"
  FLUSH=$flush "$kit/single.sh" format
  FLUSH=$flush "$kit/single.sh" start
  start_holdfast ${flush:+--override log.flush.interval.messages=$flush} "$@"
  for one in kafka holdfast; do
    OUT=/dev/null measure $one bench-rdkafka.sh N=300000
    OUT=/dev/null measure $one bench-produce-java.sh N=300000
  done
}

# Three nodes of each, with three replicas of each topic (RF=3). Kafka's default leaves syncs to the system, and so do these;
# CONFIGS=flush.messages=1 has every replica sync every batch.
start_clusters() {
  nodes=3
  local one
  for one in kafka holdfast; do
    in_cluster $one "$kit/cluster.sh" wipe
    in_cluster $one "$kit/cluster.sh" start
    OUT=/dev/null measure $one bench-rdkafka.sh RF=3 N=100000
    OUT=/dev/null measure $one bench-produce-java.sh RF=3 N=100000
  done
}

stop_clusters() {
  local one
  for one in kafka holdfast; do in_cluster $one "$kit/cluster.sh" stop; done
  nodes=1
}

in_cluster() { # BROKER [VAR=value ...] SCRIPT [arguments]: a script of the kit, which finds that broker's three nodes
  select_broker "$1"; shift
  local port=$KAFKA_PORT node=$kit/node.sh
  [ $broker = kafka ] || port=$HOLDFAST_PORT node=$here/node.sh
  env BOOTSTRAP="$bootstrap" LABEL=$broker RUNDIR="$work/$broker" \
    NODE_CMD="$node" BROKER_PORT=$port CONTROLLER_PORT=$((port + 10000)) "$@"
}

select_broker() { # sets bootstrap and broker_pid; of a cluster, all of them
  broker=$1
  local port=$KAFKA_PORT
  [ "$1" = kafka ] || port=$HOLDFAST_PORT
  bootstrap=127.0.0.1:$port
  [ $nodes != 3 ] || bootstrap+=,127.0.0.1:$((port + 1)),127.0.0.1:$((port + 2))
  broker_pid=$(pids_of "$1")
}

pids_of() { # BROKER: of its nodes
  if [ $nodes = 3 ]; then cat "$work/$1"/node?.pid 2>/dev/null | xargs || true
  elif [ "$1" = holdfast ]; then echo "$holdfast_pid"
  else cat "$RUNDIR/node1.pid"; fi
}

# Ticks (100/s) of processor time that went elsewhere than to the brokers, this script and what it has run.
ticks_of_others() {
  local ours
  ours=$(for pid in $$ $holdfast_pid $(cat "$work"/*/node?.pid 2>/dev/null); do cat "/proc/$pid/stat"; done 2>/dev/null |
    sed 's/^.*) //' | awk '{sum += $12 + $13 + $14 + $15} END{print sum}')
  awk -v ours="$ours" '/^cpu /{print $2 + $3 + $4 + $7 + $8 + $9 - ours}' /proc/stat
}

# A virtual machine gives free memory back to its host within seconds (free page reporting), and pays when it touches it again:
# a write to the page cache costs twice as much then. Without this, whoever finds what the other has just freed would win.
touch_memory() { # [VAR=value ...] of a measurement: as much as its records will take, and a quarter more
  local N=0 SIZE=1024 RF=1 "$@"
  dd if=/dev/zero of="$work/touched" bs=1M count=$((N * SIZE * RF * 5 / 4 >> 20)) status=none
  rm "$work/touched"
}

# A broker whose turn it is not still compiles, cleans and deletes, and would be found in the other's slowest acks. It cannot be
# stopped, as its nodes would give each other up; so its sessions get the least share of the processors (19), and later their own (0).
renice_other() { # NICE: of the broker that is not selected
  local other=kafka pid
  [ $broker = holdfast ] || other=holdfast
  for pid in $(pids_of $other 2>/dev/null); do
    [ ! -e "/proc/$pid/autogroup" ] || echo "$1" >"/proc/$pid/autogroup"
    sleep 0.1 # Linux takes ten such wishes a second.
  done
}

record() { tee -a "$OUT" >&2; }

result() { # BENCH 'fields' '{json}': one line for the broker that was selected
  echo "{\"bench\": \"$1\", \"label\": \"$broker\", $2, ${3#\{}" | record
}

# measure BROKER SCRIPT [VAR=value ...]: one run of a script, of the kit or from here, against one of the two brokers.
measure() {
  local script=$2
  select_broker "$1"; shift 2
  echo "$(date +%T) $broker $script $*" >&2
  [ -e "$here/$script" ] && script=$here/$script || script=$kit/$script
  touch_memory "$@"
  renice_other 19
  local lines start_ms ticks others
  start_ms=$(date +%s%3N) ticks=$(ticks_of_others)
  lines=$(env BOOTSTRAP="$bootstrap" BROKER_PIDS="$broker_pid" LABEL="$broker" "$@" "$script")
  others=$(awk "BEGIN{printf \"%.2f\", ($(ticks_of_others) - $ticks) * 10 / ($(date +%s%3N) - $start_ms)}")
  sed "s/^{/{${TAG:+$TAG, }\"others_cores\": $others, /" <<<"$lines" | record
  renice_other 0
  sync
}

# The order alternates from round to round.
in_turn() { if [ $((round % 2)) = 0 ]; then echo kafka holdfast; else echo holdfast kafka; fi; }

pair() { local one; for one in $(in_turn); do measure "$one" "$@"; done; }

memory_of() { # the resident set of these processes, now and at its greatest
  awk '/VmRSS/{now+=$2} /VmHWM/{most+=$2} END{printf "{\"rss_mib\": %d, \"max_rss_mib\": %d}", now/1024, most/1024}' \
    $(printf '/proc/%s/status ' "$@")
}
