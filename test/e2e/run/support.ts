import { AsyncLocalStorage } from "node:async_hooks";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative, resolve } from "node:path";
import { aroundEach, onTestFinished, test as plainTest } from "vitest";
import { formatSummary } from "../../../src/audit/report/summary/summary.ts";
import type { ExplorationDetails } from "../../../src/audit/report/model/exploration.ts";
import {
  type AuditReport,
  type FindingKind,
  run as plainRun,
  type RunOptions,
  type RunReport,
} from "../../../src/index.ts";
import { killProcessesIn } from "../../support/child-processes.ts";
import { holdfast } from "../../support/cli.ts";

/** The reports that the current test has got from `run` and `reportIn`. */
const reportsOfTest = new AsyncLocalStorage<RunReport[]>();

// A failed assertion about a verdict does not show its findings and doubts, and the report is gone by then.
aroundEach(async (runTest, { task }) => {
  const reports: RunReport[] = [];
  await reportsOfTest.run(reports, runTest);
  if (task.result?.state !== "fail" || reports.length === 0) return;
  const summaries = new Set(reports.map((report) => formatSummary(report)));
  throw new Error(`The reports of this test:\n\n${[...summaries].join("\n\n")}`);
});

function remembered(report: RunReport): RunReport {
  reportsOfTest.getStore()?.push(report);
  return report;
}

/** The library's `run`. If the test fails, its log has the report. */
export async function run(options: RunOptions): Promise<RunReport> {
  return remembered(await plainRun(options));
}

/** The command of the sample producer, as words and as a line. */
export const PRODUCER_WORDS = [process.execPath, resolve("test/e2e/run/sample-producer.mjs")];
export const PRODUCER = PRODUCER_WORDS.join(" ");

/** Creates a folder that is removed, with the commands that were started in it, when the test ends. */
export function temporaryFolder(onFinished = onTestFinished): string {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-run-"));
  onFinished(async () => {
    await killProcessesIn(folder);
    rmSync(folder, { recursive: true });
  });
  return folder;
}

/** A test with a temporary folder. Unlike the global `onTestFinished`, it works for concurrent tests. */
export const test = plainTest.extend<{ folder: string }>({
  folder: ({ onTestFinished: onFinished }, use) => use(temporaryFolder(onFinished)),
});

/** The command of the sample pipeline, which copies the topic `orders` to `invoices`. */
export const PIPELINE_WORDS = [process.execPath, resolve("test/e2e/run/sample-pipeline.mjs")];

/** Resolves with the exit code of `holdfast audit --from`, and with the parts of its report that make up the verdict. */
export async function auditSaved(folder: string, directory = "holdfast-report") {
  const { code, stdout } = await holdfast(`audit --from ${directory} --json`, { folder });
  return { code, ...verdictIn(JSON.parse(stdout) as AuditReport) };
}

export function verdictIn({ verdict, doubts, findings }: AuditReport) {
  return { verdict, doubts, findings };
}

export function kindsOf({ findings }: AuditReport): FindingKind[] {
  return [...new Set(findings.map(({ kind }) => kind))];
}

/** Reads a saved report. If the test fails, its log has it. */
export function reportIn(directory: string): RunReport {
  return remembered(JSON.parse(readFileSync(join(directory, "report.json"), "utf8")) as RunReport);
}

/** Returns the report of an exploration, or null if it has not been written yet. */
export function explorationIn(
  folder: string,
  directory = "holdfast-exploration",
): ExplorationDetails | null {
  const path = join(folder, directory, "report.json");
  return existsSync(path)
    ? (JSON.parse(readFileSync(path, "utf8")) as RunReport).exploration!
    : null;
}

/** Returns the bytes of each file below a directory, as Latin-1 text by relative path. */
export function contentsOf(directory: string): Record<string, string> {
  const paths = readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
  return Object.fromEntries(
    paths.map((path) => [relative(directory, path), readFileSync(path, "latin1")]),
  );
}
