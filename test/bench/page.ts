// Generates the figures of the benchmark page.
import assert from "node:assert/strict";
import { type Results, type Row, TABLES } from "./results.ts";
import { median } from "./statistics.ts";

export const PAGE = "docs/studies/benchmarks.md";

const START = "<!-- `npm run bench` replaces the text from here. -->";
const END = "<!-- End of the text that `npm run bench` replaces. -->";

const THREE_DIGITS = new Intl.NumberFormat("en-US", { maximumSignificantDigits: 3 });
const TWO_DIGITS = new Intl.NumberFormat("en-US", {
  minimumSignificantDigits: 2,
  maximumSignificantDigits: 2,
});

/** Returns the page with the text between its markers replaced by the results. */
export function withResults(page: string, results: Results): string {
  const start = page.indexOf(START);
  const end = page.indexOf(END);
  assert(start >= 0 && end > start, `The benchmark page needs the lines ${START} and ${END}`);
  const blocks = [page.slice(0, start) + START, summaryOf(results), tablesOf(results.rows)];
  return [...blocks, page.slice(end)].join("\n\n");
}

/** Returns the Markdown tables, each under its heading. */
export function tablesOf(rows: readonly Row[]): string {
  return Object.entries(TABLES)
    .filter(([name]) => rows.some(({ table }) => table === name))
    .map(([name, heading]) => {
      const inTable = rows.filter(({ table }) => table === name);
      // A metric that only Holdfast has is first recorded after all of Kafka's workloads.
      const workloads = new Set(inTable.map(({ workload }) => workload));
      const lines = [...workloads]
        .flatMap((each) => inTable.filter(({ workload }) => workload === each))
        .map(lineOf);
      const header = ["| Workload | Metric | Holdfast | Kafka | Ratio |", `${"| --- ".repeat(5)}|`];
      return [`## ${heading}`, "", ...header, ...lines].join("\n");
    })
    .join("\n\n");
}

function summaryOf(results: Results): string {
  const { kafkaVersion, cores, memoryGiB, nodeVersion, javaVersion } = results;
  return [
    `\`npm run bench\` measured these figures against Apache Kafka ${kafkaVersion}, in ${results.durationMinutes} minutes.`,
    `Clients and brokers shared ${cores} cores and ${memoryGiB} GiB, with Node ${nodeVersion} and Java ${javaVersion}.`,
    "",
    `Each figure is the median of ${results.rounds} rounds, followed by their min and max. The ratio is Holdfast's median divided by Kafka's.`,
    "[`results.json`](../../test/bench/results.json) has the value of every round.",
  ].join("\n");
}

function lineOf({ workload, metric, holdfast, kafka }: Row, index: number, rows: Row[]): string {
  const title = rows[index - 1]?.workload === workload ? "" : workload;
  const comparison =
    kafka.length === 0
      ? ["", ""]
      : [cellOf(kafka), TWO_DIGITS.format(median(holdfast) / median(kafka))];
  return `| ${[title, metric, cellOf(holdfast), ...comparison].join(" | ")} |`;
}

function cellOf(values: readonly number[]): string {
  const [middle, min, max] = [median(values), Math.min(...values), Math.max(...values)].map(
    (value) => THREE_DIGITS.format(value),
  );
  return `${middle} (${min}–${max})`;
}
