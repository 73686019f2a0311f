// Prints the part "hostile" of run.sh: latency beside attackers, and ÷ that of the run just before, alone.
//   node test/bench/hostile-table.mjs FILE.jsonl
import { median, readRows } from "./measurements.mjs";

const FIGURES = [
  ["e2e_p50_ms", "end to end p50 ms"],
  ["e2e_p99_ms", "end to end p99 ms"],
  ["ack_p99_ms", "ack p99 ms"],
  ["segments", "TCP segments of the machine"],
];

const rows = readRows(process.argv[2]);
const cell = (values) => {
  if (values.length === 0) return "–";
  const [middle, low, high] = [median(values), Math.min(...values), Math.max(...values)].map(
    (value) => value.toFixed(value < 1000 ? 2 : 0),
  );
  return `${middle} (${low}–${high})`;
};

console.log(
  "| 1,000 msg/s beside | figure | alone | the attacker yields | he competes | yields ÷ alone | competes ÷ alone |",
);
console.log("|---|---|---|---|---|---|---|");
for (const kind of ["silent", "garbage", "trickle"]) {
  const attacks = rows.filter(({ attack }) => attack === kind);
  const runs = [
    rows.filter(({ attack, before }) => attack === "none" && before === kind),
    attacks.filter(({ attacker }) => attacker === "yields"),
    attacks.filter(({ attacker }) => attacker === "competes"),
  ];
  for (const [key, title] of FIGURES) {
    const values = runs.map((some) => some.map((row) => row[key]).filter(Number));
    if (values[1].length === 0) continue;
    const [alone, ...hit] = values.map(median);
    const ratios = hit.map((value) => (values[0].length === 0 ? "–" : (value / alone).toFixed(2)));
    const what = `${attacks[0].connections} ${kind} connections`;
    console.log(`| ${[what, title, ...values.map(cell), ...ratios].join(" | ")} |`);
  }
}
