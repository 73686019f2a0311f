// One `holdfast run` of an application, and the comparison of its report with the truth.
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import { expect, onTestFinished } from "vitest";
import type { AuditReport } from "../../../src/harness/report/types.ts";
import { type RunOptions, startCluster } from "../../../src/index.ts";
import { CliProcess } from "../../support/cli.ts";
import { START_TIMEOUT_MS } from "../../support/clusters.ts";
import { outputOf } from "../../support/programs.ts";
import { PEERS_FOLDER } from "../../support/python.ts";
import { type FieldApplication, type Harm, idsInText, type Observer } from "./application.ts";
import { type FedRecord, heldUpIds } from "./blocked.ts";

const SEED = process.env["HOLDFAST_SEED"] ?? "1";
const FLAGS = process.env["HOLDFAST_FIELD_FLAGS"]?.match(/\S+/g) ?? [];

/** The fate of the accepted ids, according to the test's own record. */
interface Truth {
  readonly accepted: number;
  readonly missing: number;
  /** The arrivals beyond the first of each id. */
  readonly duplicated: number;
  /** The arrivals of ids that the committed input does not have. */
  readonly aborted: number;
}

export interface Outcome {
  readonly code: number | string;
  readonly report: AuditReport;
  readonly truth: Truth;
  /** The copy of the application's folder in which it has run. */
  readonly folder: string;
}

/** Installs the software of the application in `folder`, unless that has been done. */
export async function install(folder: string): Promise<void> {
  // Test files that run at the same time share applications, and apt's lock.
  const script = "test/field/install.sh";
  await outputOf("flock", ["--close", script, "bash", script, folder]);
}

/** Runs `holdfast run` in a copy of the application's folder, which `prepare` may change first. */
export async function runInCopy(
  application: Pick<FieldApplication, "folder" | "observe">,
  prepare: (folder: string) => void,
): Promise<Outcome> {
  const name = basename(application.folder);
  const folder = mkdtempSync(join(tmpdir(), `holdfast-${name}-`));
  onTestFinished(({ task }) => {
    const isKept = task.result?.state === "fail" || process.env["HOLDFAST_FIELD_KEEP"] === "1";
    if (!isKept) rmSync(folder, { recursive: true });
  });
  // A user may have run an example in place.
  const filter = (path: string) => basename(path) !== "software";
  cpSync(application.folder, folder, { recursive: true, filter });
  prepare(folder);
  symlinkSync(resolve(PEERS_FOLDER, "field", name), join(folder, "software"));

  const observer = await application.observe(folder);
  const flags = ["--seed", SEED, "--data-dir", "cluster", ...(observer.flags ?? []), ...FLAGS];
  const env = { PWD: folder, ...observer.env };
  const startMs = performance.now();
  const { child, exited } = new CliProcess(`run ${flags.join(" ")}`, { folder, env });
  for (const stream of [child.stdout, child.stderr])
    stream.on("data", (text: string) => appendFileSync(join(folder, "run.log"), text));
  const { code, stderr } = await exited;
  const seconds = Math.round((performance.now() - startMs) / 1000);
  const reportFile = join(folder, "holdfast-report/report.json");
  expect(existsSync(reportFile), `the run exited with ${code}:\n${stderr.slice(-4000)}`).toBe(true);
  const report = JSON.parse(readFileSync(reportFile, "utf8")) as AuditReport;
  const truth = await truthOf(observer, folder);
  console.info(
    `${folder}: ${report.verdict} in ${seconds} s; the truth is ${JSON.stringify(truth)}`,
  );
  return { code, report, truth, folder };
}

/** Expects a pass without a missing id, and the true counts. */
export function expectPass(outcome: Outcome): void {
  const { code, report, truth } = outcome;
  expectTrueCounts(outcome);
  expect(truth.missing).toBe(0);
  expect([report.verdict, report.scope, code]).toEqual(["passed", "end-to-end", 0]);
}

/** Expects that the run has caused `harm`, and has failed with the true counts. */
export function expectFailure(outcome: Outcome, harm: Harm): void {
  expect(outcome.truth[harm], "the faults must cause the harm").toBeGreaterThan(0);
  expectTrueCounts(outcome);
  expect([outcome.report.verdict, outcome.code]).toEqual(["failed", 3]);
}

export function expectTrueCounts({ report, truth }: Outcome): void {
  const count = (kind: string) =>
    report.findings.reduce((sum, each) => sum + (each.kind === kind ? each.count : 0), 0);
  expect(truth.accepted).toBeGreaterThan(0);
  expect({
    accepted: report.totals.accepted,
    arrived: report.totals.arrived,
    missing: count("missing") + count("stalled"),
    duplicated: count("duplicated"),
    // Only exactly-once makes a run count these.
    aborted: truth.aborted,
  }).toEqual({ ...truth, arrived: truth.accepted - truth.missing });
}

/** Starts the run's cluster again, so that kcat can read the committed records of its topics. */
async function truthOf(observer: Observer, folder: string): Promise<Truth> {
  const saved = readFileSync(join(folder, "holdfast-report/run.json"), "utf8");
  const { topics = {} } = (JSON.parse(saved) as { options: RunOptions }).options;
  const dataDir = join(folder, "cluster");
  const cluster = await startCluster({ dataDir, ledger: false, timeoutMs: START_TIMEOUT_MS });
  try {
    const partitions = new Map<readonly string[], readonly string[]>();
    const records = new Map<readonly string[], readonly FedRecord[]>();
    const initialCounts = new Map<readonly string[], number | undefined>();
    const ids = await observer.read(async (topic, idsOf = (value) => idsInText(String(value))) => {
      const stored = (await recordsIn(cluster.bootstrapServers, topic)).map(
        ({ partition, value }) => ({ partition, ids: value === null ? [] : idsOf(value) }),
      );
      const found = stored.flatMap((record) => record.ids);
      partitions.set(
        found,
        stored.flatMap((record) => record.ids.map(() => record.partition)),
      );
      records.set(
        found,
        stored.map(({ partition, ids: [id = null] }) => ({ partition, id })),
      );
      initialCounts.set(found, topics[topic]?.partitions);
      return found;
    });
    const arrivedIds = new Set(ids.arrived);
    const accepted = withoutProbes(
      ids.accepted,
      partitions.get(ids.accepted),
      arrivedIds,
      initialCounts.get(ids.accepted),
    );
    const committed = new Set(ids.accepted);
    const hasArrived = (id: string) => arrivedIds.has(id);
    for (const id of heldUpIds(records.get(ids.accepted) ?? [], hasArrived)) accepted.delete(id);
    const arrivals = ids.arrived.filter((id) => accepted.has(id));
    const arrived = new Set(arrivals).size;
    return {
      accepted: accepted.size,
      missing: accepted.size - arrived,
      duplicated: arrivals.length - arrived,
      aborted: ids.arrived.filter((id) => !committed.has(id)).length,
    };
  } finally {
    await cluster.close();
  }
}

/** Returns the committed records of a topic. */
async function recordsIn(brokers: string, topic: string) {
  const flags = ["-b", brokers, "-C", "-e", "-t", topic, "-X", "isolation.level=read_committed"];
  const output = await outputOf("kcat", [...flags, "-f", "%p %S %s"], "", "latin1");
  const records: { partition: string; value: Buffer | null }[] = [];
  // A value may have any bytes, so its size comes first. That of a tombstone is -1.
  const header = /(\d+) (-?\d+) /y;
  for (let match = header.exec(output); match !== null; match = header.exec(output)) {
    const [start, size] = [header.lastIndex, Number(match[2])];
    header.lastIndex += Math.max(size, 0);
    const value = size < 0 ? null : Buffer.from(output.slice(start, start + size), "latin1");
    records.push({ partition: match[1]!, value });
  }
  return records;
}

/**
 * Leaves out the inputs of each partition before the first that has arrived: the application had not started yet.
 * A partition keeps all of its inputs if nothing has arrived from it, or if a scenario has added it to the initial ones.
 */
function withoutProbes(
  inputs: readonly string[],
  partitions: readonly string[] | undefined,
  arrived: ReadonlySet<string>,
  initialCount = Infinity,
): Set<string> {
  const waiting = new Set(
    inputs.flatMap((id, index) => (arrived.has(id) ? [partitions?.[index]] : [])),
  );
  return new Set(
    inputs.filter((id, index) => {
      if (arrived.has(id)) waiting.delete(partitions?.[index]);
      return !waiting.has(partitions?.[index]) || Number(partitions?.[index]) >= initialCount;
    }),
  );
}
