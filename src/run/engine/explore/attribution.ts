// Attributes the findings and doubts of a trial to its points. What is an error or a doubt is for the checks to decide.
import type { Doubt, Finding } from "../../../audit/report/model/types.ts";
import type { RunReport } from "../../../audit/report/model/reporter.ts";
import { knownIn, errorsIn } from "../../../audit/report/summary/verdict.ts";
import type { ScenarioResult } from "../../../faults/model/types.ts";
import { withoutSteps } from "../../../faults/model/plan.ts";
import type { Point } from "../strategies/strategy.ts";
import type { SearchPoint } from "./point.ts";
import type { Attempt } from "./attempts.ts";
import type { PointResult } from "./state.ts";

/** `unknown` means that the point is to be tried again, and that this attempt does not count. */
export type Share =
  | { readonly state: "unknown" }
  | { readonly state: "survived" | "known" | "not-reached"; readonly note?: string | undefined }
  | { readonly state: "inconclusive"; readonly doubt: Doubt }
  | { readonly state: "failed"; readonly findings: readonly Finding[] };

/** The number of a service's last points that a doubt concerns, because harm may show only during the next one. */
const DOUBTED_COUNT = 2;
/** How often a point is tried before it counts as not reached. */
const MAX_ATTEMPTS = 2;

/** Gives each attempt of one trial its share of the report. */
export class Attribution {
  readonly #attempts: readonly Attempt[];
  /** The attempts of which at least one fault was injected. */
  readonly #injected: readonly Attempt[];
  readonly #report: RunReport;
  readonly #errors: readonly Finding[];
  /** Whether the trial has waited for all input after each point, and so has ended at the first that did harm. */
  readonly #catchUp: boolean;

  constructor(attempts: readonly Attempt[], report: RunReport, catchUp: boolean) {
    this.#attempts = attempts;
    this.#injected = attempts.filter(hasPartlyHit);
    this.#report = report;
    this.#errors = errorsIn(report);
    this.#catchUp = catchUp;
  }

  /** Decides in this order: whether it hit, whether it did harm, whether there is a doubt, and whether it hit in full. */
  shareOf(attempt: Attempt): Share {
    if (!hasPartlyHit(attempt)) return this.#shareOfMiss(attempt);
    const findings = this.#errors.filter((finding) => this.#suspectOf(finding) === attempt);
    if (findings.length > 0) return { state: "failed", findings };
    if (this.#isUnknown(attempt)) return { state: "unknown" };
    const doubt = this.#doubtAbout(attempt);
    if (doubt !== undefined) return { state: "inconclusive", doubt };
    if (knownIn(this.#report).some((finding) => this.#suspectOf(finding) === attempt))
      return { state: "known" };
    if (!hasHit(attempt)) return { state: "not-reached", note: this.#skipReasonOf(attempt) };
    return { state: "survived" };
  }

  /** A command may have ended before the point's turn. Only as the first of a run has it had its chance. */
  #shareOfMiss(attempt: Attempt): Share {
    const reason = this.#skipReasonOf(attempt);
    if (reason !== undefined) return { state: "not-reached", note: reason };
    const hasHadChance = attempt.recoveredMs !== null || attempt === this.#attempts[0];
    return hasHadChance && !this.#report.run.isInterrupted
      ? { state: "not-reached" }
      : { state: "unknown" };
  }

  /** Returns why a step of the point had nothing to test, if so. */
  #skipReasonOf(attempt: Attempt): string | undefined {
    return stepResultsOf([attempt], this.#attempts, this.#report)
      .find(({ isSkipped }) => isSkipped)
      ?.steps.at(-1);
  }

  #isUnknown(attempt: Attempt): boolean {
    const { run, scope } = this.#report;
    const hasCaughtUp = attempt.recoveredMs !== null && this.#catchUp;
    if (run.isInterrupted) return !hasCaughtUp || scope !== "end-to-end";
    if (this.#errors.length > 0 && attempt.recoveredMs === null) return true;
    // A finding has one suspect, but its records may have met the faults of later points too.
    const startMs = attempt.startMs ?? Infinity;
    return [...this.#errors, ...knownIn(this.#report)].some(
      (finding) =>
        startMs > (this.#suspectOf(finding)?.startMs ?? Infinity) && startMs <= finding.endMs,
    );
  }

  /** A doubt that has ended the faults is about the last of them. Any other may be about each. */
  #doubtAbout(attempt: Attempt): Doubt | undefined {
    const { doubts, findings, run } = this.#report;
    if (run.isInterrupted || this.#errors.length > 0) return undefined;
    // Ids that are missing without an error tell why the sink has not caught up.
    const hasEndedFaults =
      this.#catchUp &&
      this.#attempts.at(-1)?.recoveredMs === null &&
      !findings.some(({ kind }) => kind === "missing");
    const doubted = hasEndedFaults ? this.#injected.slice(-DOUBTED_COUNT) : this.#injected;
    return doubted.includes(attempt) ? (doubts.find(isLasting) ?? doubts[0]) : undefined;
  }

  /** Returns the point that has most likely caused a finding. Shrinking checks it. */
  #suspectOf({ kind, sameRecordsAs, fault, startMs }: Finding): Attempt | undefined {
    // With `catchUp`, a run ends at the point after which the sink does not catch up.
    const isFoundAtOnce = kind === "stalled" || (kind === "missing" && sameRecordsAs === undefined);
    if (isFoundAtOnce && this.#catchUp) return this.#injected.at(-1);
    const timeMs = fault?.startMs ?? startMs;
    return (
      this.#injected.findLast((each) => (each.startMs ?? Infinity) <= timeMs) ?? this.#injected[0]
    );
  }
}

/** Returns the result of a point after one more attempt. A miss or a doubt gets a second one. */
export function resultOf(
  { point, requests, startMs, recoveredMs }: Attempt,
  share: Exclude<Share, { state: "unknown" }>,
  earlier: PointResult | undefined,
): PointResult {
  const result = {
    state: share.state,
    note: null,
    attemptCount: (earlier?.attemptCount ?? 0) + 1,
    durationMs: startMs === null || recoveredMs === null ? null : recoveredMs - startMs,
    steps: point.steps,
    provoked: requests.occasional,
    signature: null,
  };
  if (share.state === "failed") return { ...result, signature: signatureOf(share.findings, point) };
  if (share.state !== "inconclusive" && share.note !== undefined)
    return { ...result, note: share.note };
  if (share.state !== "inconclusive")
    return {
      ...result,
      state: isWorthRetrying(result, point) ? "untried" : share.state,
    };
  const { doubt } = share;
  return getsOwnRun(doubt, earlier)
    ? { ...result, doubt, state: "untried" }
    : { ...result, doubt, note: doubt.reason };
}

/** A doubt may be about another point of the run, so each gets a run to itself. */
function getsOwnRun(doubt: Doubt, earlier: PointResult | undefined): boolean {
  return earlier?.doubt === undefined && !isLasting(doubt);
}

/**
 * Whether the application was seen to do something that no luckier run undoes (rule `harm-stays`): it was down, or has
 * accepted an id again, as after losing the first input with it.
 */
function isLasting({ code }: Doubt): boolean {
  return code === "input-rejected" || code === "reused-id";
}

function isWorthRetrying(
  { state, attemptCount }: PointResult,
  { faultCount }: SearchPoint,
): boolean {
  return state === "not-reached" && faultCount === 1 && attemptCount < MAX_ATTEMPTS;
}

/** Returns the points that have had an effect on a run, so that playing them again repeats it. */
export function playedOf(attempts: readonly Attempt[]): Point[] {
  return attempts.filter(hasPartlyHit).map(({ point: { id, steps }, outcomes, substitutes }) => ({
    id,
    // A step that has missed would only make a replay inconclusive.
    steps: withoutSteps(
      steps.map((step) => substitutes.get(step) ?? step),
      (step, index) => step === steps[index] && outcomes[index] !== "hit",
    ),
  }));
}

/** Returns the results of the steps of `some` attempts. The report has one for each step that has ended. */
export function stepResultsOf(
  some: readonly Attempt[],
  all: readonly Attempt[],
  { run }: RunReport,
): ScenarioResult[] {
  const owners = all.flatMap((attempt) => attempt.outcomes.map(() => attempt));
  return run.scenarios.filter((_, index) => some.some((attempt) => attempt === owners[index]));
}

/**
 * Returns a text that is equal for failures with the same kinds of finding and the same causes. The cause of a stall
 * is inside the application, so there the API that got the fault tells them apart.
 */
export function signatureOf(
  findings: readonly Finding[],
  { traits }: Pick<SearchPoint, "traits">,
): string {
  if (findings.some(({ kind }) => kind === "stalled")) return `stalled ${traits?.api ?? ""}`;
  const parts = findings.map(({ kind, causeCode }) => `${kind} ${causeCode}`);
  return [...new Set(parts)].sort().join("\n");
}

/** Whether at least one of its faults was injected, or a lesser one in its place. */
function hasPartlyHit({ outcomes, substitutes }: Attempt): boolean {
  return outcomes.includes("hit") || substitutes.size > 0;
}

/** Whether all of its faults were injected. */
function hasHit({ outcomes, point }: Attempt): boolean {
  return point.steps.every((_, index) => outcomes[index] === "hit");
}
