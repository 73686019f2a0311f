// Usage: node test/bench/hostile-table.mjs FILE.jsonl
//
// Prints the "hostile" benchmark of run.sh as a table. Compares latency under attack with latency
// without an attack, and with the same attack aimed at another process.
import { median, readRows } from "./measurements.mjs";

const FIGURES = [
  ["e2e_p50_ms", "end to end p50 ms"],
  ["e2e_p99_ms", "end to end p99 ms"],
  ["ack_p99_ms", "ack p99 ms"],
];

const rows = readRows(process.argv[2]);
const cell = (values) => {
  const [middle, low, high] = [median(values), Math.min(...values), Math.max(...values)].map(
    (value) => value.toFixed(2),
  );
  return `${middle} (${low}–${high})`;
};

console.log(
  "| 1,000 msg/s with | metric | no attack | attack elsewhere | attack on the broker | ÷ no attack | ÷ elsewhere |",
);
console.log("|---|---|---|---|---|---|---|");
for (const kind of ["silent", "garbage", "trickle"]) {
  const attacks = rows.filter(({ attack }) => attack === kind);
  const runs = [
    rows.filter(({ attack, before }) => attack === "none" && before === kind),
    attacks.filter(({ target }) => target === "elsewhere"),
    attacks.filter(({ target }) => target === "broker"),
  ];
  for (const [key, title] of FIGURES) {
    const values = runs.map((some) => some.map((row) => row[key]).filter(Number));
    if (values[1].length === 0) continue;
    const [alone, elsewhere, hit] = values.map(median);
    const ratios = [alone, elsewhere].map((spared) => (hit / spared).toFixed(2));
    const what = `${attacks[0].connections} ${kind} connections`;
    console.log(`| ${[what, title, ...values.map(cell), ...ratios].join(" | ")} |`);
  }
}
