import { writeFile } from "node:fs/promises";
import { availableParallelism } from "node:os";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { SystemClock } from "../../base/clock.ts";
import { Limiter } from "../../base/limiter.ts";
import { ClusterError } from "../../client/errors.ts";
import { countText } from "../../lab/matrix/cell-text.ts";
import { faultText, topicOf } from "../../lab/matrix/cells.ts";
import { type Cell, CELLS, faultOf, type GroupTask, selectCells } from "../../lab/matrix/grid.ts";
import type { GroupRun, LabReport } from "../../lab/matrix/results.ts";
import { type LabPlan, runCells } from "../../lab/matrix/run-cells.ts";
import { experimentOf, REAL_CELLS } from "../../lab/real/plan.ts";
import { createDirectories } from "../../harness/report/files.ts";
import { renderLabPage } from "../../lab/page/page.ts";
import type { Profile } from "../../server/config/profiles.ts";
import { EXIT_CODES } from "../common/exit-codes.ts";
import { print, printDiagnostic, printResult, sections, withProgress } from "../common/output.ts";
import { WorkerPool } from "../common/worker-pool.ts";
import { cellsText, overviewText, summaryText } from "./text.ts";

/** The options of `holdfast lab`. */
export interface LabOptions {
  readonly cell?: readonly string[];
  readonly profile: Profile;
  readonly real?: boolean;
  readonly seeds?: readonly number[];
  readonly replay?: number;
  readonly html?: string;
  readonly jobs?: number;
  readonly json?: boolean;
}

/** Runs groups of cells, in the simulator or on real processes. */
interface Runner {
  run(task: GroupTask): Promise<GroupRun>;
  close(): void;
}

const DEFAULT_PAGE = "holdfast-lab.html";
/** With at least this many seeds, a possible loss that no run shows fails the command. */
const MIN_SEEDS_TO_REQUIRE_LOSS = 20;

/** Runs `holdfast lab`. */
export async function runLab(options: LabOptions, packageUrl: URL): Promise<void> {
  const plan = planOf(options);
  const page = options.html ?? (options.replay === undefined ? DEFAULT_PAGE : null);
  // Find out now, not after minutes of work, whether the page can be written.
  if (page !== null) await writePage(page, "", "a");
  const runner =
    plan.mode === "real"
      ? await realRunner(plan, packageUrl, options.jobs ?? 1)
      : simulatedRunner(packageUrl, options.jobs ?? availableParallelism());
  const report = await runPlan(plan, runner, options).finally(() => runner.close());
  if (page !== null) await writePage(page, renderLabPage(report), "w");
  const text = sections(
    options.cell === undefined ? overviewText(report) : cellsText(report.cells),
    summaryText(report, page),
  );
  printResult({ json: report, text }, options.json === true);
  process.exitCode = exitCodeOf(report, plan);
}

function planOf({ cell = [], profile, real, seeds, replay }: LabOptions): LabPlan {
  const mode = real === true ? "real" : "simulated";
  try {
    const cells = selectCells(cell, mode === "real" ? REAL_CELLS : CELLS);
    return { mode, profile, cells, seeds: replay === undefined ? (seeds ?? null) : [replay] };
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    const hint = mode === "real" ? "With --real, only part of the matrix can run. " : "";
    throw new ClusterError("INVALID_ARGUMENT", hint + error.message, { cause: error });
  }
}

async function runPlan(plan: LabPlan, runner: Runner, options: LabOptions): Promise<LabReport> {
  const { profile, mode } = plan;
  const clock = new SystemClock();
  const startMs = clock.nowMs();
  const progress = { started: 0, done: 0 };
  const running = runCells(plan, async (group, seed) => {
    progress.started += 1;
    const task = { group, seed, profile };
    const { cells, events } = await runner.run(task);
    progress.done += 1;
    if (options.replay !== undefined)
      (options.json === true ? printDiagnostic : print)(eventsText(task, events, plan.cells));
    return cells;
  });
  const activity = (): string => `${progress.done} of ${countText(progress.started, "run")} done`;
  const cells = await withProgress(activity, running);
  const ok = cells.every(({ result }) => result !== "violation");
  return { ok, profile, mode, seconds: Math.round(clock.nowMs() - startMs) / 1000, cells };
}

function simulatedRunner(packageUrl: URL, jobCount: number): Runner {
  return new WorkerPool<GroupTask, GroupRun>(jobCount, {
    script: fileURLToPath(new URL("dist/bin/lab-worker.js", packageUrl)),
    args: [],
    // The simulator allocates fast, and most of its errors are expected error responses.
    execArgv: ["--max-semi-space-size=64", "--stack-trace-limit=0"],
  });
}

async function realRunner({ cells }: LabPlan, packageUrl: URL, jobCount: number): Promise<Runner> {
  const { runOnProcesses } = await import("./real.ts");
  const limiter = new Limiter(jobCount);
  return {
    run: (task) => limiter.run(() => runOnProcesses(experimentOf(task, cells), packageUrl)),
    close: () => undefined,
  };
}

/** Formats a run's event log, without the events of the rows that are not selected. */
function eventsText(
  { group, seed }: GroupTask,
  events: readonly string[],
  cells: readonly Cell[],
): string {
  const hidden = group.rows
    .filter((row) => !cells.some((cell) => cell.row === row))
    .map((row) => ` ${topicOf(row)}: `);
  const shown = events.filter((event) => !hidden.some((topic) => event.includes(topic)));
  return `${faultText(faultOf(group.kind, seed))}, seed ${seed}\n  ${shown.join("\n  ")}\n`;
}

async function writePage(path: string, html: string, flag: "a" | "w"): Promise<void> {
  try {
    await createDirectories(dirname(path));
    await writeFile(path, html, { flag });
  } catch (error) {
    const cause = error instanceof Error ? error.message : String(error);
    const message = `Cannot write the page (${cause}). Choose another file with --html.`;
    throw new ClusterError("INVALID_ARGUMENT", message, { cause: error });
  }
}

function exitCodeOf({ ok, cells }: LabReport, { seeds }: LabPlan): number {
  if (!ok) return EXIT_CODES.violation;
  const isLossRequired = (seeds?.length ?? 0) >= MIN_SEEDS_TO_REQUIRE_LOSS;
  const isMissed = cells.some(({ result }) => result === "loss not reproduced");
  return isLossRequired && isMissed ? EXIT_CODES.failure : EXIT_CODES.success;
}
