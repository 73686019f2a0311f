import assert from "node:assert/strict";

export type System = "holdfast" | "kafka";

/** The tables of the benchmark page in its order, with their headings. */
export const TABLES = {
  verdicts: "Time until the verdict",
  startup: "Startup",
  operations: "A test's operations",
  latency: "Latency at 50,000 records per second with fsync",
  throughput: "Throughput",
  share: "Share groups",
  failover: "Failover",
};

/** A workload's title, and the table that shows it. */
export interface Workload {
  readonly table: keyof typeof TABLES;
  readonly workload: string;
}

/** The values of one run of a workload, by their label on the page. */
export type Metrics = Readonly<Record<string, number>>;

/** One row of a table: a metric of a workload, with each system's value in each round. Kafka may have none. */
export interface Row extends Workload, Readonly<Record<System, number[]>> {
  readonly metric: string;
}

/** The commit, the machine and the software versions of a benchmark run. */
export interface Environment {
  /** YYYY-MM-DD. */
  readonly date: string;
  /** Ends in `-dirty` if the checkout had changes. */
  readonly commit: string;
  readonly cores: number;
  readonly memoryGiB: number;
  readonly nodeVersion: string;
  readonly javaVersion: string;
  readonly kafkaVersion: string;
}

/** The contents of results.json. */
export interface Results extends Environment {
  readonly rounds: number;
  readonly durationMinutes: number;
  readonly rows: readonly Row[];
}

/** Adds a system's next round of a workload to `rows`. */
export function addRound(rows: Row[], system: System, workload: Workload, metrics: Metrics): void {
  for (const [metric, value] of Object.entries(metrics)) {
    assert(Number.isFinite(value), `${workload.workload}: ${metric} of ${system} is ${value}`);
    let row = rows.find((each) => each.workload === workload.workload && each.metric === metric);
    if (row === undefined) {
      row = { ...workload, metric, holdfast: [], kafka: [] };
      rows.push(row);
    }
    row[system].push(Number(value.toFixed(3)));
  }
}
