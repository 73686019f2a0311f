// Usage: node test/bench/table.mjs FILE.jsonl
//
// Prints the measurements of run.sh as a table for docs/studies/benchmarks.md: medians, and the
// ratio Holdfast ÷ Kafka.
import { median, readRows } from "./measurements.mjs";

const PARAMETERS = [
  ...[
    "bench",
    "protocol",
    "nodes",
    "case",
    "lib",
    "attack",
    "target",
    "before",
    "state",
    "connections",
    "partitions",
    "how",
    "members",
    "count",
    "heartbeat_ms",
    "producers",
    "ledger",
    "records",
    "gb",
    "gib",
    "size",
  ],
  ...["rate", "acks", "tuning", "flush"],
];
const CASES = {
  leader: "the leader is killed",
  follower: "a follower is killed",
  both: "the leader, which is also the active controller, is killed",
  pause: "the leader is paused",
};
const UNITS = {
  protocol: (value) => `over ${value}`,
  nodes: (value) => `${value} nodes`,
  case: (value) => CASES[value],
  attack: (value) => (value === "none" ? "alone" : `with ${value}`),
  target: (value) => (value === "broker" ? "(aimed at the broker)" : "(aimed elsewhere)"),
  before: (value) => `(before ${value})`,
  connections: (value) => `${value} connections`,
  members: (value) => `${value} members`,
  heartbeat_ms: (value) => `with a heartbeat every ${value} ms`,
  count: (value) => `${value} partitions`,
  partitions: (value) => `with ${value} partitions`,
  rate: (value) => `${value}/s`,
  producers: (value) => `${value} producers`,
  ledger: (value) => `with the ledger ${value}`,
  records: (value) => `${value} records`,
  gb: (value) => `${value} GB`,
  gib: (value) => `${value} GiB`,
  size: (value) => `${value} B`,
  acks: (value) => `acks=${value}`,
  flush: (value) => `flush=${value}`,
};
const FIGURES = [
  ["metadata_ms", "ms to Metadata"],
  ["idle_rss_mib", "idle MiB"],
  ["first_ack_ms", "ms to the first ack"],
  ["first_record_ms", "ms to the first consumed record"],
  ["request_fault_ms", "ms to inject a request fault"],
  ["isolate_ms", "ms to isolate a node"],
  ["pause_ms", "ms to pause a node"],
  ["kill_ms", "ms to kill a node"],
  ["close_ms", "ms to close"],
  ["audit_ms", "ms to audit"],
  ["gap_ms", "ms without an ack"],
  ["acked_missing", "acknowledged and missing", (row) => row.acked_missing > 0],
  ["mb_s", "MB/s"],
  ["broker_cpu_s_per_gb", "broker CPU s/GB"],
  ["broker_cpu_s", "broker CPU s", (row) => row.rate !== undefined && row.broker_cpu_s > 0],
  ["acks_s", "acks/s"],
  ["transactions_s", "transactions/s"],
  ["commit_p50_ms", "commit p50 ms"],
  ["commit_p99_ms", "commit p99 ms"],
  ["next_commit_ms", "ms from kill -9 of the coordinator to the next commit"],
  ["owned_ms", "ms from a leave until all partitions are owned"],
  ["stable_ms", "ms from a leave until the group is stable"],
  ["p50_ms", "p50 ms", (row) => row.gap_ms === undefined],
  ["p99_ms", "p99 ms"],
  ["ack_p50_ms", "ack p50 ms"],
  ["ack_p99_ms", "ack p99 ms"],
  ["e2e_p50_ms", "end to end p50 ms"],
  ["e2e_p99_ms", "end to end p99 ms"],
  ["leaders_ms", "ms to all leaders"],
  ["delete_ms", "ms to delete"],
  ["rss_after_mib", "MiB"],
  ["rss_mib", "MiB"],
  ["max_rss_mib", "peak MiB"],
  ["recovery_ms", "ms to recover"],
  ["start_ms", "ms to start"],
];

// The part open-loop prints its own tables.
const rows = readRows(process.argv[2]).filter((row) => row.bench !== "open-loop");
if (rows.length === 0) process.exit();
const round = (value) => (value >= 100 ? value.toFixed(0) : value.toPrecision(3));

const groups = Map.groupBy
  ? Map.groupBy(rows, nameOf)
  : rows.reduce(
      (map, row) => map.set(nameOf(row), [...(map.get(nameOf(row)) ?? []), row]),
      new Map(),
    );

function nameOf(row) {
  return PARAMETERS.filter((key) => key in row)
    .map((key) => UNITS[key]?.(row[key]) ?? row[key])
    .join(" ");
}

console.log(
  "| benchmark | metric | Holdfast (range) | Kafka (range) | ratio | runs |\n|---|---|---|---|---|---|",
);
for (const [name, group] of groups) {
  for (const [key, title, isWanted = () => true] of FIGURES) {
    const of = (label) =>
      group
        .filter((row) => row.label === label && key in row && isWanted(row))
        .map((row) => row[key]);
    const ours = of("holdfast");
    const theirs = of("kafka");
    if (ours.length === 0) continue;
    const cell = (values) =>
      values.length === 0
        ? "–"
        : `${round(median(values))} (${round(Math.min(...values))}–${round(Math.max(...values))})`;
    const ratio = theirs.length === 0 ? "–" : (median(ours) / median(theirs)).toFixed(2);
    console.log(
      `| ${name} | ${title} | ${cell(ours)} | ${cell(theirs)} | ${ratio} | ${ours.length} |`,
    );
  }
}

const others = rows.flatMap((row) => row.others_cores ?? []);
if (others.length > 0) {
  const [least, middle, most] = [Math.min(...others), median(others), Math.max(...others)];
  console.log(`\nOther processes used ${middle} (${least}–${most}) cores during these runs.`);
}
