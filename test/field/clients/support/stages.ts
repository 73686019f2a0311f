// The stages of the study that run a subject.
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { Plan } from "../../../../src/index.ts";
import {
  type DistinctFailure,
  type ExplorationDetails,
  POINT_STATES,
} from "../../../../src/harness/report/exploration/types.ts";
import { holdfast } from "../../support/library.ts";
import {
  describeReplay,
  type Replay,
  replay,
  type ReplayTarget,
  showsHarm,
} from "../../support/replay.ts";
import { runChecked, TruthReporter } from "../../support/truth-reporter.ts";
import type { Study } from "../../support/study.ts";
import { type Failure, readResult, type Result, writeResult } from "./results.ts";
import {
  CLIENTS,
  nameOf,
  runOptionsOf,
  settingsOf,
  type Subject,
  truthSourcesOf,
} from "./subjects.ts";
import type { Reporter, RunReport } from "../../../../src/harness/report/reporter.ts";

const PAUSE_MS = 1_000;
const PROGRESS_INTERVAL_MS = 60_000;

/** Runs a subject without faults, and rejects unless both the report and the truth are clean. */
export async function check(study: Study, subject: Subject): Promise<void> {
  const log = join(folderOf(study, subject), "check.log");
  const { report, truth } = await runChecked(truthSourcesOf(subject), log, {
    ...runOptionsOf(study, subject),
    faults: ["none"],
    signal: study.signal,
  });
  const summary = `${report.verdict}, the program ${report.run.exitStatus}, truth: ${JSON.stringify(truth)}`;
  const hasWorked = truth !== null && truth.accepted > 0 && truth.missing === 0;
  if (!report.ok || report.run.exitCode !== 0 || !hasWorked)
    throw new Error(`${summary}. See ${log}.`);
  study.log(`${nameOf(subject)}: ${summary}`);
}

/** Explores a subject, unless it has a result for its version and settings. */
export async function explore(
  study: Study,
  subject: Subject,
  { budgetMs, jobs }: { readonly budgetMs: number; readonly jobs: number },
): Promise<void> {
  const setup = { version: CLIENTS[subject.client]!.version, settings: settingsOf(subject) };
  const earlier = readResult(subject);
  if (earlier?.version === setup.version && String(earlier.settings) === String(setup.settings))
    return;
  const report = await holdfast().explore({
    ...runOptionsOf(study, subject),
    budgetMs,
    jobs,
    report: join(folderOf(study, subject), "exploration"),
    reporters: [reporterOf(study, subject)],
    signal: study.signal,
  });
  study.signal.throwIfAborted();
  if (report.exploration.end === "broke")
    throw new Error(report.doubts.map(({ reason }) => reason).join(" "));
  const counts = POINT_STATES.map((state) => [
    state,
    report.exploration.points.filter((each) => each.state === state).length,
  ]);
  const points = Object.fromEntries(counts) as Result["points"];
  writeResult({
    ...subject,
    ...setup,
    guarantee: runOptionsOf(study, subject).guarantee!,
    date: new Date().toISOString().slice(0, 10),
    seconds: Math.round(report.exploration.elapsedMs / 1000),
    jobs,
    end: report.exploration.end,
    points,
    failures: report.exploration.failures.map((each) => failureOf(each, report)),
  });
  study.log(
    `${nameOf(subject)}: ${report.verdict}, failures: ${report.exploration.failures.length}, ${JSON.stringify(points)}`,
  );
}

function reporterOf(study: Study, subject: Subject): Reporter {
  const name = nameOf(subject);
  let loggedMs = 0;
  return {
    onRun() {
      const log = join(folderOf(study, subject), `run-${Date.now()}.log`);
      return new TruthReporter(truthSourcesOf(subject), log, ({ unconfirmed }) => {
        if (unconfirmed.length > 0)
          study.log(`${name}: The truth does not confirm "${unconfirmed.join(", ")}". See ${log}.`);
      });
    },
    onExplorationProgress({ elapsedMs, counts }) {
      if (elapsedMs < loggedMs + PROGRESS_INTERVAL_MS) return;
      loggedMs = elapsedMs;
      study.log(`${name}: ${JSON.stringify(counts)}`);
    },
    onFailure: ({ number, title, points }) =>
      study.log(`${name}: failure ${number}: ${title} (${points[0] ?? "without faults"})`),
  };
}

function failureOf(
  { points, findings, plan, isShrunk }: DistinctFailure,
  report: RunReport & { readonly exploration: ExplorationDetails },
): Failure {
  const steps = report.exploration.points.find(({ id }) => id === points[0])?.steps ?? plan.steps;
  const paused = steps.map((step) =>
    step === steps.at(-1) ? { ...step, pauseMs: step.pauseMs ?? PAUSE_MS } : step,
  );
  const isPointShorter = !isShrunk && steps.length < plan.steps.length;
  return {
    point: points[0] ?? "Without faults",
    pointCount: points.length,
    kinds: [...new Set(findings.map(({ kind }) => kind))].toSorted(),
    candidates: isPointShorter ? [{ ...plan, steps: paused }, plan] : [plan],
    isShrunk,
  };
}

/** Replays each failure of a subject on the targets on which it has not been replayed yet. */
export async function confirm(
  study: Study,
  subject: Subject,
  { targets, maxRuns }: { readonly targets: readonly ReplayTarget[]; readonly maxRuns: number },
): Promise<void> {
  const result = readResult(subject);
  if (result === undefined) throw new Error('There is no result. Run the stage "explore" first.');
  for (const [index, failure] of result.failures.entries()) {
    const name = `${nameOf(subject)} failure ${index + 1}`;
    const play: Player = async (played, target, plan) => {
      const options = runOptionsOf(study, played);
      const label = `failure-${index + 1}.${played.variant}.${target}.${plan.steps.length}-steps`;
      const playOnce = (run: number) => {
        const report = join(folderOf(study, subject), `${label}.${run}`);
        const all = { ...options, target, plan, report, signal: study.signal };
        return runChecked(truthSourcesOf(played), `${report}.log`, all);
      };
      const replayed = await replay({ target, plan, maxRuns, play: playOnce });
      study.log(`${name}, ${played.variant}, on ${target}: ${describeReplay(replayed)}`);
      return replayed;
    };
    await study.attempt(name, async () => {
      try {
        if (targets.includes("holdfast")) await confirmOnHoldfast(subject, failure, play);
        if (
          targets.includes("kafka") &&
          failure.holdfast !== undefined &&
          showsHarm(failure.holdfast)
        )
          failure.kafka ??= await play(subject, "kafka", failure.plan!);
      } finally {
        writeResult(result);
      }
    });
  }
}

type Player = (subject: Subject, target: ReplayTarget, plan: Plan) => Promise<Replay>;

async function confirmOnHoldfast(subject: Subject, failure: Failure, play: Player): Promise<void> {
  for (const plan of failure.holdfast === undefined ? failure.candidates : []) {
    const replayed = await play(subject, "holdfast", plan);
    if (!showsHarm(replayed) && plan !== failure.candidates.at(-1)) continue;
    Object.assign(failure, { plan, holdfast: replayed });
    break;
  }
  if (subject.variant === "defaults" && showsHarm(failure.holdfast!))
    failure.safest ??= await play({ ...subject, variant: "safest" }, "holdfast", failure.plan!);
}

function folderOf(study: Study, subject: Subject): string {
  const folder = join(study.directory, nameOf(subject));
  mkdirSync(folder, { recursive: true });
  return folder;
}
