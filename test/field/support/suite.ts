// The tests that every application gets. README.md describes them.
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
import { basename, extname, join, resolve } from "node:path";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import type { AuditReport } from "../../../src/harness/report/types.ts";
import { startCluster } from "../../../src/index.ts";
import { CliProcess } from "../../support/cli.ts";
import { START_TIMEOUT_MS } from "../../support/clusters.ts";
import { outputOf } from "../../support/programs.ts";
import { PEERS_FOLDER } from "../../support/python.ts";
import { type FieldApplication, idsInText, type Observer } from "./application.ts";

const SEED = process.env["HOLDFAST_SEED"] ?? "1";
/** One run may show only one of an application's mistakes, so the advice may take several runs. */
const MAX_REPAIRS = 3;

/** The fate of the accepted ids, according to the test's own record. */
interface Truth {
  readonly accepted: number;
  readonly missing: number;
  /** The arrivals beyond the first of each id. */
  readonly duplicated: number;
}

interface Outcome {
  readonly code: number | string;
  readonly report: AuditReport;
  readonly truth: Truth;
  readonly configFile: string;
}

/** Declares the tests of an application. */
export function describeApplication(application: FieldApplication): void {
  const { folder, lossy } = application;
  const variant = (base: string) => `${folder}/${base}${extname(application.configFile)}`;

  describe(basename(folder), () => {
    beforeAll(async () => {
      await outputOf("bash", ["test/field/install.sh", folder]);
    });

    test("safe config: the run passes, and no record is harmed", async () => {
      expectPass(await runWith(application, variant("safe")), application);
    });

    if (lossy === undefined) return;
    test("lossy config: the run fails with the true counts, and its advice repairs the application", async () => {
      let outcome = await runWith(application, variant("lossy"));
      expect(outcome.truth[lossy.harm], "the faults must cause the harm").toBeGreaterThan(0);
      expectTrueCounts(outcome);
      expect([outcome.report.verdict, outcome.code]).toEqual(["failed", 3]);
      if (!lossy.needsAdvisedConfig && advisedConfigs(outcome).length === 0) return;

      for (
        let repairs = 0;
        repairs < MAX_REPAIRS && outcome.report.verdict === "failed";
        repairs++
      ) {
        expect(advisedConfigs(outcome), "the configs that the errors advise").not.toEqual([]);
        for (const config of advisedConfigs(outcome)) lossy.apply(outcome.configFile, config);
        outcome = await runWith(application, outcome.configFile);
        expectTrueCounts(outcome);
      }
      expectPass(outcome, application);
    });
  });
}

function expectPass(outcome: Outcome, { lossy }: FieldApplication): void {
  const { code, report, truth } = outcome;
  expectTrueCounts(outcome);
  expect(truth.missing).toBe(0);
  if (lossy !== undefined) expect(truth[lossy.harm]).toBe(0);
  expect([report.verdict, report.scope, code]).toEqual(["passed", "end-to-end", 0]);
}

function expectTrueCounts({ report, truth }: Outcome): void {
  const count = (kind: string) =>
    report.findings.reduce((sum, each) => sum + (each.kind === kind ? each.count : 0), 0);
  expect(truth.accepted).toBeGreaterThan(0);
  expect({
    accepted: report.totals.accepted,
    arrived: report.totals.arrived,
    missing: count("missing") + count("stalled"),
    duplicated: count("duplicated"),
  }).toEqual({ ...truth, arrived: truth.accepted - truth.missing });
}

function advisedConfigs({ report }: Outcome) {
  return report.findings.flatMap(({ severity, fix }) => (severity === "error" ? fix.configs : []));
}

/** Runs `holdfast run` in a copy of the application's folder, with a copy of `config` as its config file. */
async function runWith(application: FieldApplication, config: string): Promise<Outcome> {
  const name = basename(application.folder);
  const folder = mkdtempSync(join(tmpdir(), `holdfast-${name}-`));
  onTestFinished(({ task }) => {
    const isKept = task.result?.state === "fail" || process.env["HOLDFAST_FIELD_KEEP"] === "1";
    if (!isKept) rmSync(folder, { recursive: true });
  });
  const configFile = join(folder, application.configFile);
  // A user may have run an example in place.
  const filter = (path: string) => basename(path) !== "software";
  cpSync(application.folder, folder, { recursive: true, filter });
  cpSync(config, configFile);
  symlinkSync(resolve(PEERS_FOLDER, "field", name), join(folder, "software"));

  const observer = await application.observe(folder);
  const line = ["run", "--seed", SEED, "--data-dir", "cluster", ...(observer.flags ?? [])].join(
    " ",
  );
  const env = { PWD: folder, ...observer.env };
  const startMs = performance.now();
  const { child, exited } = new CliProcess(line, { folder, env });
  for (const stream of [child.stdout, child.stderr])
    stream.on("data", (text: string) => appendFileSync(join(folder, "run.log"), text));
  const { code, stderr } = await exited;
  const seconds = Math.round((performance.now() - startMs) / 1000);
  const reportFile = join(folder, "holdfast-report/report.json");
  expect(existsSync(reportFile), `the run exited with ${code}:\n${stderr.slice(-4000)}`).toBe(true);
  const report = JSON.parse(readFileSync(reportFile, "utf8")) as AuditReport;
  const truth = await truthOf(observer, join(folder, "cluster"));
  console.info(
    `${folder}: ${report.verdict} in ${seconds} s; the truth is ${JSON.stringify(truth)}`,
  );
  return { code, report, truth, configFile };
}

/** Starts the run's cluster again, so that kcat can read the committed records of its topics. */
async function truthOf(observer: Observer, dataDir: string): Promise<Truth> {
  const cluster = await startCluster({ dataDir, ledger: false, timeoutMs: START_TIMEOUT_MS });
  try {
    const kcat = [
      "-b",
      cluster.bootstrapServers,
      "-C",
      "-e",
      "-X",
      "isolation.level=read_committed",
    ];
    const partitions = new Map<readonly string[], readonly string[]>();
    const ids = await observer.read(async (topic) => {
      const output = await outputOf("kcat", [...kcat, "-f", String.raw`%p %s\n`, "-t", topic]);
      const lines = output.split("\n");
      const found = idsInText(output);
      partitions.set(
        found,
        lines.flatMap((line) => idsInText(line).map(() => line.split(" ")[0]!)),
      );
      return found;
    });
    const accepted = withoutProbes(
      ids.accepted,
      partitions.get(ids.accepted),
      new Set(ids.arrived),
    );
    const arrivals = ids.arrived.filter((id) => accepted.has(id));
    const arrived = new Set(arrivals).size;
    return {
      accepted: accepted.size,
      missing: accepted.size - arrived,
      duplicated: arrivals.length - arrived,
    };
  } finally {
    await cluster.close();
  }
}

/**
 * Leaves out the inputs of each partition before the first that has arrived: the application had not started yet.
 * A partition of which nothing has arrived keeps all of its inputs.
 */
function withoutProbes(
  inputs: readonly string[],
  partitions: readonly string[] | undefined,
  arrived: ReadonlySet<string>,
): Set<string> {
  const waiting = new Set(
    inputs.flatMap((id, index) => (arrived.has(id) ? [partitions?.[index]] : [])),
  );
  return new Set(
    inputs.filter((id, index) => {
      if (arrived.has(id)) waiting.delete(partitions?.[index]);
      return !waiting.has(partitions?.[index]);
    }),
  );
}
