import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { PAGE, tablesOf, withResults } from "../../bench/page.ts";
import { addRound, type Results, type Row } from "../../bench/results.ts";

const STARTUP = { table: "startup", workload: "One node" } as const;

/** Returns the lines from the heading of the startup table on. */
const startupLinesOf = (rows: Row[]) => /## Startup.*/s.exec(tablesOf(rows))![0].split("\n");

const RESULTS: Results = {
  date: "2027-01-02",
  commit: "0123abcd",
  cores: 2,
  memoryGiB: 8,
  nodeVersion: "20.19.0",
  javaVersion: "17.0.2",
  kafkaVersion: "4.3.1",
  rounds: 3,
  durationMinutes: 17,
  rows: [{ ...STARTUP, metric: "ms", holdfast: [1, 2, 3], kafka: [4, 5, 6] }],
};

describe("the tables", () => {
  test("give each metric's median and range over the rounds, and the ratio of the medians", () => {
    const rows: Row[] = [];
    addRound(rows, "kafka", STARTUP, { ms: 2958, MiB: 100 });
    addRound(rows, "holdfast", STARTUP, { ms: 254.4, MiB: 150 });
    addRound(rows, "holdfast", STARTUP, { ms: 900, MiB: 99.94 });
    addRound(rows, "kafka", STARTUP, { ms: 10_123, MiB: 50 });
    addRound(rows, "kafka", STARTUP, { ms: 3000, MiB: 120 });
    addRound(rows, "holdfast", STARTUP, { ms: 240, MiB: 200 });
    expect(startupLinesOf(rows).slice(0, 6)).toEqual([
      "## Startup",
      "",
      "| Workload | Metric | Holdfast | Kafka | Ratio |",
      "| --- | --- | --- | --- | --- |",
      "| One node | ms | 254 (240–900) | 3,000 (2,960–10,100) | 0.085 |",
      "|  | MiB | 150 (99.9–200) | 100 (50–120) | 1.5 |",
    ]);
  });

  test("keep the first and the later load together, whatever ran between them", () => {
    const values = { metric: "ms", holdfast: [1], kafka: [2] };
    const text = tablesOf([
      { table: "latency", workload: "First", ...values },
      { table: "failover", workload: "Killed", ...values },
      { table: "latency", workload: "Later", ...values },
    ]);
    expect(text).toMatch(/## Latency[^#]+\| First .+\n\| Later [^]+## Failover[^#]+\| Killed /);
  });

  test("show a metric that only Holdfast has with its workload, and without a ratio", () => {
    const rows: Row[] = [];
    addRound(rows, "kafka", STARTUP, { ms: 4 });
    addRound(rows, "kafka", { table: "startup", workload: "Three nodes" }, { ms: 8 });
    addRound(rows, "holdfast", STARTUP, { ms: 2, GCs: 0 });
    addRound(rows, "holdfast", { table: "startup", workload: "Three nodes" }, { ms: 2 });
    expect(startupLinesOf(rows).slice(4, 7)).toEqual([
      "| One node | ms | 2 (2–2) | 4 (4–4) | 0.50 |",
      "|  | GCs | 0 (0–0) |  |  |",
      "| Three nodes | ms | 2 (2–2) | 8 (8–8) | 0.25 |",
    ]);
  });

  test("reject a value that a workload failed to parse", () => {
    expect(() => addRound([], "kafka", STARTUP, { ms: NaN })).toThrow(
      "One node: ms of kafka is NaN",
    );
  });
});

describe("the benchmark page", () => {
  const page = readFileSync(PAGE, "utf8");

  test("has the saved results (npm run bench -- --page-only)", () => {
    const saved = JSON.parse(readFileSync("test/bench/results.json", "utf8")) as Results;
    expect(page).toBe(withResults(page, saved));
  });

  test("gets the results and their machine, and keeps its own text", () => {
    const written = withResults(page, RESULTS);
    expect(written).toContain("against Apache Kafka 4.3.1, in 17 minutes.");
    expect(written).toContain("2 cores and 8 GiB, with Node 20.19.0 and Java 17.0.2");
    expect(written).toContain("| One node | ms | 2 (1–3) | 5 (4–6) | 0.40 |");
    expect(written.startsWith("# Benchmarks\n")).toBe(true);
    expect(written.endsWith(page.slice(page.indexOf("## Method")))).toBe(true);
  });

  test("keeps nothing of earlier results", () => {
    const earlier = withResults(page, { ...RESULTS, cores: 64, rows: [] });
    expect(withResults(earlier, RESULTS)).toBe(withResults(page, RESULTS));
  });

  test("is rejected without its markers", () => {
    expect(() => withResults("# Benchmarks\n", RESULTS)).toThrow("needs the lines");
  });
});
