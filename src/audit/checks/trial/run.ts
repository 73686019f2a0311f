import type { Decoder } from "../../codecs/decoder.ts";
import type { Obstacle } from "../../../timeline/run-events.ts";
import type { WrongOutput } from "../inputs/aggregate.ts";
import { Coverage } from "../applications/coverage.ts";
import type { Deliveries } from "../inputs/deliveries.ts";
import { DependencyUse } from "../applications/dependency-use.ts";
import type { CodedDoubt } from "../findings/doubt.ts";
import { Arrivals, finalSinksOf } from "../evidence/arrivals.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { Liveness, LivenessResult } from "../liveness/liveness.ts";
import { ProcessingRate } from "./processing-rate.ts";
import { Steps } from "../verdict/steps.ts";
import { RunViews } from "./views.ts";
import type { CodedWarning } from "../results/warning.ts";
import { KnownEntries } from "../verdict/known.ts";
import { type EarlyInputs, findEarlyInputs, type Lack } from "../applications/early-inputs.ts";
import type { RunRisks } from "../verdict/risks.ts";
import { findCommittedUnchecked } from "../evidence/absences.ts";
import type { EarlyCommits } from "./early-commits.ts";
import { type LikelyFinding, LikelyFindings } from "./likely-findings.ts";
import type { AuditRequest } from "../results/types.ts";

/** Overrides the liveness result if the run itself was killed. Its timeline is truncated, so it proves no stall and no loss. */
const UNFINISHED = {
  stalls: [],
  timedOutInputs: [],
  hasRecoveryEnded: false,
  hasCommandSucceeded: false,
};

/** The results of the checks that read the events of a run. */
export interface CheckedRun {
  readonly liveness: LivenessResult;
  readonly deliveries: Deliveries;
  readonly coverage: Coverage;
  readonly steps: Steps;
  readonly known: KnownEntries;
  readonly dependencies: DependencyUse;
  /** Null if the run has no sink. */
  readonly arrivals: Arrivals | null;
  /** Whether the run has the option `check`, and what that has found. */
  readonly hasCheck: boolean;
  readonly wrongOutput: WrongOutput | undefined;
  /** The likely finding that the run was showing when it ended. */
  readonly likely: LikelyFinding | null;
  readonly doubts: readonly CodedDoubt[];
  readonly warnings: readonly CodedWarning[];
  readonly risks: RunRisks;
}

/**
 * Passes the saved events of a run to the same checks that have read them live. Returns undefined
 * if the timeline has no run.
 */
export function readRun(
  evidence: Evidence,
  decoder: Decoder,
  options: AuditRequest,
): CheckedRun | undefined {
  if (!hasRun(evidence)) return undefined;
  const views = new RunViews();
  const coverage = new Coverage();
  const known = new KnownEntries(evidence.cluster.faults, views.deliveries);
  const dependencies = new DependencyUse();
  const rate = new ProcessingRate(evidence, views);
  const steps = new Steps(views.liveness);
  const likely = new LikelyFindings(views, options);
  const readers = [views, coverage, known, dependencies, rate, steps, likely];
  const obstacles: Obstacle[] = [];
  const warnings: CodedWarning[] = [];
  for (const event of evidence.source.runEvents()) {
    for (const reader of readers) reader.read(event);
    if (event.kind === "obstacle") obstacles.push(event);
    if (event.kind === "unsupported-request") warnings.push({ ...event, code: event.kind });
  }
  const check = views.liveness;
  const { deliveries, aggregate } = check;
  const { liveness, arrivals } = readEnd(evidence, check, decoder, options.presumedMissing);
  const doubts: CodedDoubt[] = [...liveness.doubts, ...obstacles, ...deliveries.doubts()];
  // A run that has cut a wait short may have missed harm, so it cannot pass. `auditRun` counts the inputs without a finding.
  if (liveness.unawaitedInputs !== null)
    doubts.push({ code: "undecided", reason: "unawaited", count: 0, stuckAt: liveness.stuckAt });
  const lasting = liveness.stalls.filter(({ resumedAt }) => resumedAt === undefined);
  const hasEndedEarly = doubts.length + lasting.length > 0;
  // A lasting stall or a doubt can explain a failing `--check`, which is then no finding. An obstacle, or a rejection of
  // input from which the application has recovered, cannot (rule `harm-stays`).
  const cured = doubts.filter(({ code }) => code === "input-rejected" && check.hasRecovered);
  const isExcused = doubts.length + lasting.length > obstacles.length + cured.length;
  const checked = checkOutput(check, liveness, { hasEndedEarly, isExcused });
  const early = arrivals && earlyInputsIn(evidence, arrivals, views.commits);
  return {
    hasCheck: aggregate.isChecked,
    wrongOutput: checked.wrongOutput,
    liveness,
    coverage,
    steps,
    known,
    dependencies,
    deliveries,
    arrivals,
    likely: likely.current,
    doubts: doubts.concat(
      doubtIdleFaults(deliveries, checked),
      dependencies.doubts(checked),
      coverage.doubts(checked),
      checked.doubts,
      doubtSchemas(decoder, deliveries),
    ),
    warnings: [...warnings, ...rate.warnings()],
    risks: { traffic: views.traffic, deliveries, arrivals, dependencies, early },
  };
}

/** Collects the inputs that the sinks have lacked after their commit: those that arrived later, and the last ones, which never did. */
function earlyInputsIn(
  evidence: Evidence,
  arrivals: Arrivals,
  { passedWithoutFault, exits }: EarlyCommits,
): EarlyInputs {
  const { source, activity } = evidence;
  const last = findCommittedUnchecked(evidence, arrivals);
  const lacks: Lack[] = [...passedWithoutFault]
    .filter(([input]) => arrivals.arrived.has(input))
    .concat(last.map((input) => [input, source.endMs]))
    .map(([input, timeMs]) => ({ input, timeMs }));
  const kills = source.faults.filter(({ kind }) => kind === "application-crash");
  for (const { process, timeMs, inputs = [] } of exits) {
    if (!kills.some(({ startMs, endMs }) => startMs <= timeMs && timeMs <= (endMs ?? Infinity)))
      continue;
    const wasKilledOn: Lack["wasKilledOn"] = ({ log: { topic, partition } }, pass) =>
      (activity.processOf("Fetch", { ...pass, topic, partition }, timeMs) ?? process) === process;
    for (const input of inputs)
      if (arrivals.arrived.has(input)) lacks.push({ input, timeMs, wasKilledOn });
  }
  return findEarlyInputs(evidence, arrivals, lacks, arrivals.deliveries.expectedSinks);
}

/** Returns the results of the waits and, from those and the final reads of the sinks, the arrivals. */
function readEnd(
  evidence: Evidence,
  check: Liveness,
  decoder: Decoder,
  presumedMissing?: readonly number[],
): Pick<CheckedRun, "liveness" | "arrivals"> {
  const { deliveries } = check;
  const hasSinks = deliveries.sinks.length > 0;
  const result = check.result(hasSinks ? finalSinksOf(deliveries) : null);
  const liveness = evidence.source.isCutShort === true ? { ...result, ...UNFINISHED } : result;
  const waits = { presumedMissing, ...liveness };
  return {
    liveness,
    arrivals: hasSinks ? new Arrivals(evidence, deliveries, decoder, waits) : null,
  };
}

/** Adds the result of the option `check`, which ends a run early unless it passes. */
function checkOutput(
  { aggregate, deliveries, lastStatus }: Liveness,
  { hasRecoveryEnded }: LivenessResult,
  { hasEndedEarly, isExcused }: { readonly hasEndedEarly: boolean; readonly isExcused: boolean },
): Pick<CheckedRun, "wrongOutput" | "doubts"> & { readonly hasEndedEarly: boolean } {
  if (!aggregate.isChecked)
    return { wrongOutput: undefined, doubts: doubtUnchecked(deliveries), hasEndedEarly };
  const hasHadTime = hasRecoveryEnded && lastStatus.state === "overdue";
  const { wrongOutput, doubt } = aggregate.result({
    hasHadTime,
    hasEndedEarly: hasHadTime ? isExcused : hasEndedEarly,
  });
  return {
    wrongOutput,
    doubts: doubt === undefined ? [] : [doubt],
    hasEndedEarly: hasEndedEarly || !aggregate.isRight,
  };
}

/** Returns a doubt for each schema that does not load, unless the error of a sink names it. Its records may hide ids. */
function doubtSchemas({ errors }: Decoder, { sinks }: Deliveries): CodedDoubt[] {
  return [...errors.values()]
    .filter((error) => !sinks.some((sink) => sink.error?.includes(error)))
    .map((error) => ({
      code: "incomplete-evidence",
      problem: `Cannot decode some records: ${error}.`,
    }));
}

function hasRun({ source }: Evidence): boolean {
  for (const { kind } of source.runEvents()) if (kind === "run-begin") return true;
  return false;
}

/** Returns a doubt if the run has input but no sink. The brokers alone cannot show that it was processed (rule `stated-scope`). */
function doubtUnchecked({ source, sinks }: Deliveries): CodedDoubt[] {
  return source !== null && sinks.length === 0
    ? [{ code: "output-unchecked", source: source.name }]
    : [];
}

/**
 * Returns a doubt if no input flowed during the faults, so that they could lose none (rule `stated-scope`). A run that has
 * ended early already has a more exact doubt.
 */
function doubtIdleFaults(
  { lacksInputUnderFaults, source }: Deliveries,
  { hasEndedEarly }: { readonly hasEndedEarly: boolean },
): CodedDoubt[] {
  if (!lacksInputUnderFaults || hasEndedEarly) return [];
  return [{ code: "no-input-under-faults", isFed: source?.isFed === true }];
}
