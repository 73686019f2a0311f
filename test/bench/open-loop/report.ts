// Prints the results of main.ts as Markdown tables, and plots the curve.
// Usage: node --import tsx test/bench/open-loop/report.ts RESULTS_FILE [SVG_FILE]
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { outputOf } from "../../support/programs.ts";
import type { Load, Measurement } from "./load.ts";
import { CURVE_LOADS, type Row, type System, SYSTEMS, TABLE_LOADS, titleOf } from "./plan.ts";
import { installIfMissing } from "./tools.ts";

const METRICS = {
  p50Ms: "p50 ms",
  p99Ms: "p99 ms",
  p9999Ms: "p99.99 ms",
  undelivered: "records not delivered in time",
  commits: "commits",
  recordsPerBatch: "records per batch",
  cpuMicrosecondsPerBatch: "CPU µs per batch",
  peakRssMib: "peak MiB",
} as const satisfies Partial<Record<keyof Measurement, string>>;
type Metric = keyof typeof METRICS;

const [resultsFile, svgFile] = process.argv.slice(2);
if (resultsFile === undefined)
  throw new Error(
    "Usage: node --import tsx test/bench/open-loop/report.ts RESULTS_FILE [SVG_FILE]",
  );
const rows = readFileSync(resultsFile, "utf8")
  .split("\n")
  .filter((line) => line.includes('"open-loop"'))
  .map((line) => JSON.parse(line) as Row);
const systems = (Object.keys(SYSTEMS) as System[]).filter((system) =>
  rows.some((row) => row.system === system),
);

printTable(TABLE_LOADS, Object.keys(METRICS) as Metric[]);
printTable(CURVE_LOADS, ["p50Ms", "p99Ms", "undelivered", "peakRssMib"]);
for (const { system, load, error } of rows) {
  if (error !== undefined) console.log(`- ${SYSTEMS[system]} failed at ${titleOf(load)}: ${error}`);
}
if (svgFile !== undefined) writeFileSync(svgFile, await plotCurve());

function printTable(loads: readonly Load[], metrics: readonly Metric[]): void {
  const header = ["Load", "Metric", ...systems.map((system) => SYSTEMS[system]), "Ratio to Kafka"];
  const body = loads.flatMap((load) =>
    metrics
      .filter((metric) => systems.some((system) => summarize(system, load, metric).max > 0))
      .map((metric, index) => [
        index === 0 ? titleOf(load) : "",
        METRICS[metric],
        ...systems.map((system) => cellOf(system, load, metric)),
        ratioOf(load, metric),
      ]),
  );
  for (const cells of [header, header.map(() => "---"), ...body])
    console.log(`| ${cells.join(" | ")} |`);
  console.log();
}

function cellOf(system: System, load: Load, metric: Metric): string {
  const { median, min, max, isLowerBound } = summarize(system, load, metric);
  if (Number.isNaN(median)) return "–";
  const format = (value: number) =>
    value >= 100 ? Math.round(value) : Number(value.toPrecision(3));
  const range = min === max ? "" : ` (${format(min)}–${format(max)})`;
  return `${isLowerBound ? "≥ " : ""}${format(median)}${range}`;
}

function ratioOf(load: Load, metric: Metric): string {
  const [ours, kafka] = [summarize("holdfast", load, metric), summarize("kafka", load, metric)];
  const ratio = ours.median / kafka.median;
  if (!Number.isFinite(ratio) || ours.isLowerBound) return "–";
  return `${kafka.isLowerBound ? "≤ " : ""}${ratio.toFixed(2)}`;
}

/** Summarizes one metric over all rounds. The numbers are NaN if there is no measurement. */
function summarize(system: System, load: Load, metric: Metric) {
  const wanted = system === "floor" ? { ...load, flush: false } : load;
  const measurements = rows
    .filter((row) => row.system === system && isDeepStrictEqual(row.load, wanted))
    .flatMap((row) => row.measurement ?? []);
  // A value per batch is missing if no batch was acknowledged.
  const values = measurements
    .map((each) => each[metric])
    .filter(Number.isFinite)
    .sort((a, b) => a - b);
  return {
    median: values[(values.length - 1) >> 1] ?? NaN,
    min: values[0] ?? NaN,
    max: values.at(-1) ?? NaN,
    isLowerBound: metric.endsWith("Ms") && measurements.some((each) => each.undelivered > 0),
  };
}

async function plotCurve(): Promise<string> {
  const blocks = systems.map((system) => {
    const points = CURVE_LOADS.map((load) => {
      const [p50, p99] = [summarize(system, load, "p50Ms"), summarize(system, load, "p99Ms")];
      return [load.partitions, p50.median, p99.median, Number(p99.isLowerBound)].join(" ");
    });
    return points.join("\n");
  });
  const script = [
    `array titles[${systems.length}] = ${JSON.stringify(systems.map((system) => SYSTEMS[system]))}`,
    `$points << END\n${blocks.join("\n\n\n")}\nEND`,
    readFileSync(join(import.meta.dirname, "curve.gnuplot"), "utf8"),
  ];
  await installIfMissing("gnuplot", "gnuplot-nox");
  return outputOf("gnuplot", [], script.join("\n"));
}
