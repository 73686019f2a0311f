import { writeFile } from "node:fs/promises";
import { availableParallelism } from "node:os";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { SystemClock } from "../../base/clock.ts";
import { ClusterError, messageOf } from "../../client/errors.ts";
import { countText } from "../../lab/matrix/cell-text.ts";
import { faultText, topicOf } from "../../lab/matrix/cells.ts";
import { type Cell, faultOf, type GroupTask, selectCells } from "../../lab/matrix/grid.ts";
import type { GroupRun, LabReport } from "../../lab/matrix/results.ts";
import { type LabPlan, runCells } from "../../lab/matrix/run-cells.ts";
import { checkPageIsOwn, createDirectories } from "../../audit/report/formats/files.ts";
import { renderLabPage } from "../../lab/page/page.ts";
import type { Profile } from "../../server/config/profiles.ts";
import { EXIT_CODES } from "../common/exit-codes.ts";
import { print, printDiagnostic, printResult, withProgress } from "../common/output.ts";
import { sections } from "../common/table.ts";
import { WorkerPool } from "../common/worker-pool.ts";
import { cellsText, overviewText, summaryText } from "./text.ts";

/** The options of `holdfast lab`. */
export interface LabOptions {
  readonly cell?: readonly string[];
  readonly profile: Profile;
  readonly seeds?: readonly number[];
  readonly replay?: number;
  readonly html?: string;
  readonly jobs?: number;
  readonly json?: boolean;
}

type Simulators = WorkerPool<GroupTask, GroupRun>;

const DEFAULT_PAGE = "holdfast-lab.html";
/** With at least this many seeds, a possible loss that no run shows fails the command. */
const MIN_SEEDS_TO_REQUIRE_LOSS = 20;

/** Runs `holdfast lab`. */
export async function runLab(options: LabOptions, packageUrl: URL): Promise<void> {
  const plan = planOf(options);
  const page = options.html ?? (options.replay === undefined ? DEFAULT_PAGE : null);
  // Find out now, not after minutes of work, whether the page can be written.
  if (page !== null) await writePage(page, "", "a");
  const simulators: Simulators = new WorkerPool(options.jobs ?? availableParallelism(), {
    script: fileURLToPath(new URL("dist/bin/lab-worker.js", packageUrl)),
    args: [],
    // The simulator allocates fast, and most of its errors are expected error responses.
    execArgv: ["--max-semi-space-size=64", "--stack-trace-limit=0"],
  });
  const report = await runPlan(plan, simulators, options).finally(() => simulators.close());
  if (page !== null) await writePage(page, renderLabPage(report), "w");
  const text = sections(
    options.cell === undefined ? overviewText(report) : cellsText(report.cells),
    summaryText(report, page),
  );
  printResult({ json: report, text }, options.json === true);
  process.exitCode = exitCodeOf(report, plan);
}

function planOf({ cell = [], profile, seeds, replay }: LabOptions): LabPlan {
  try {
    const cells = selectCells(cell);
    return { profile, cells, seeds: replay === undefined ? (seeds ?? null) : [replay] };
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    throw new ClusterError("INVALID_ARGUMENT", error.message, { cause: error });
  }
}

async function runPlan(
  plan: LabPlan,
  simulators: Simulators,
  options: LabOptions,
): Promise<LabReport> {
  const { profile } = plan;
  const clock = new SystemClock();
  const startMs = clock.nowMs();
  const progress = { started: 0, done: 0 };
  const running = runCells(plan, async (group, seed) => {
    progress.started += 1;
    const task = { group, seed, profile };
    const { cells, events } = await simulators.run(task);
    progress.done += 1;
    if (options.replay !== undefined)
      (options.json === true ? printDiagnostic : print)(eventsText(task, events, plan.cells));
    return cells;
  });
  const activity = (): string => `${progress.done} of ${countText(progress.started, "run")} done`;
  const cells = await withProgress(activity, running);
  const ok = cells.every(({ result }) => result !== "violation");
  return { ok, profile, seconds: Math.round(clock.nowMs() - startMs) / 1000, cells };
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
    await checkPageIsOwn(path);
    await createDirectories(dirname(path));
    await writeFile(path, html, { flag });
  } catch (error) {
    const cause = messageOf(error);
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
