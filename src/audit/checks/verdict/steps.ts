// The time and the result of each step. One function decides a result, during the run without findings and after it with them.
import type {
  EarlyEnd,
  RunEvent,
  StepEndEvent,
  WaitEndEvent,
} from "../../../timeline/run-events.ts";
import type { EventReader } from "../../../timeline/writer.ts";
import type { CodedFinding, TalliedFinding, Tally } from "../findings/findings.ts";
import { timesOf } from "./known.ts";
import type { Liveness } from "../liveness/liveness.ts";
import { TIMES } from "../common/times.ts";
import type { Verdict } from "../results/types.ts";

/**
 * The result of a step. It has `failed` if an error is blamed on it, and is `known` if only known findings are. It is
 * `undecided` if records or the application's recovery are outstanding, and no finding accounts for that. It has `missed`
 * if no request to aim at arrived, and is `skipped` if it had nothing to test.
 */
export type StepResult = "passed" | "failed" | "known" | "undecided" | "missed" | "skipped";

/** A step that a run has played. */
export interface StepFacts {
  /** Its position in the run, counted from 1. */
  readonly number: number;
  /** The name of its scenario, or the kinds of its faults. */
  readonly name: string;
  /** The step's target, such as "at DATABASE_URL", which distinguishes the steps of one scenario. It may be empty. */
  readonly aim: string;
  readonly result: StepResult;
  /** In ms since the epoch. */
  readonly startMs: number;
  /** The time until the application worked again. */
  readonly durationMs: number;
}

/** A step, with the reasons for its result. */
export interface CodedStep extends StepFacts {
  /** The findings that are blamed on it, each with the count of this step's records. */
  readonly findings: readonly CodedFinding[];
  /** The number of inputs that later input overtook during this step, and that have not arrived. */
  readonly absentCount: number;
  /** The sentence that says why it had nothing to test, if so. */
  readonly skipReason?: string | undefined;
}

/** The results of an audit on which those of the steps depend. */
export interface StepAudit {
  readonly verdict: Verdict;
  readonly findings: readonly TalliedFinding[];
  /** The required inputs that have not arrived. */
  readonly absent: readonly number[];
  readonly byInput: ReadonlyMap<number, Tally>;
}

interface Step extends Pick<CodedStep, "number" | "name" | "aim" | "startMs" | "skipReason"> {
  readonly outcome: StepEndEvent["outcome"];
  readonly hasRecovered: boolean;
  /** Whether a run that had failed has stopped waiting for the application to fail over or to work again. */
  readonly isCutShort: boolean;
  readonly endMs: number;
  /** The inputs that were still pending when the application had gone on to later ones. */
  readonly leftBehind: readonly number[];
}

/** Follows the steps of a run. A step lasts until the end of the wait that follows its faults. */
export class Steps implements EventReader {
  readonly #liveness: Liveness;
  readonly #onSettled: ((step: CodedStep) => void) | undefined;
  readonly #ended: Step[] = [];
  /** The names of the steps that have begun, and whose faults have not ended. */
  #playing: readonly string[] = [];
  /** The step whose faults have ended, until the application has recovered. */
  #recovering: (StepEndEvent & RunEvent) | null = null;
  #startMs = 0;
  #hasRecovered = true;
  #isCutShort = false;
  #firstUnpassed = 0;
  #settledCount = 0;
  #stopMs = Infinity;
  /** When the last input arrived that a step had left behind. */
  #lateArrivalMs = 0;
  #planEnd: EarlyEnd | null = null;

  /**
   * `liveness` must read each event before this does. `onSettled` gets each step in order, with its result so far: as soon
   * as its records have arrived, or have stopped arriving. A worker pool or a retry may deliver them a moment late.
   */
  constructor(liveness: Liveness, onSettled?: (step: CodedStep) => void) {
    this.#liveness = liveness;
    this.#onSettled = onSettled;
  }

  /** The steps that have ended, oldest first. */
  get ended(): readonly Pick<Step, "name" | "startMs" | "endMs">[] {
    return this.#ended;
  }

  /** The names of the steps that have begun and not ended, and the start of the first. */
  get running(): { readonly names: readonly string[]; readonly startMs: number } {
    const recovering = this.#recovering === null ? [] : [this.#recovering.name];
    return { names: [...recovering, ...this.#playing], startMs: this.#startMs };
  }

  read(event: RunEvent): void {
    const isStopping = event.kind === "phase" && event.phase === "stopping";
    if (event.kind === "step-begin") {
      this.#end();
      [this.#playing, this.#startMs, this.#hasRecovered] = [event.names, event.timeMs, true];
      this.#isCutShort = false;
    } else if (event.kind === "step-end") {
      [this.#playing, this.#recovering] = [this.#playing.slice(1), event];
      if (this.#playing.length > 0) this.#end();
    } else if (event.kind === "wait-end") {
      this.#endWait(event);
    } else if (isPrematureEnd(event)) {
      this.#hasRecovered = false;
    } else if (event.kind === "plan-end") {
      this.#planEnd = { cause: event.cause, unplayedSteps: [...this.#playing, ...event.upcoming] };
    } else if (isStopping) {
      this.#end();
      // A step that the stop has cancelled gets no result. Its harm must not count for the step before it.
      this.#stopMs = this.#playing.length > 0 ? this.#startMs : event.timeMs;
      this.#playing = [];
    }
    if (this.#liveness.deliveries.justArrived.some((input) => input < this.#firstUnpassed))
      this.#lateArrivalMs = event.timeMs;
    this.#settle(isStopping ? Infinity : event.timeMs);
  }

  /** Returns the final results. Each record of a finding counts for at most one step. */
  results({ verdict, findings, absent, byInput }: StepAudit): CodedStep[] {
    const unexplained = new Set(absent.filter((input) => !byInput.has(input)));
    const harms = findings.filter(({ severity }) => severity !== "warning");
    const blamed = Map.groupBy(
      harms.flatMap((finding) => this.#blame(finding)),
      ({ step }) => step,
    );
    return this.#ended.map((step) =>
      resultOf(
        // A wait that timed out leaves its step undecided only in an inconclusive run. Otherwise a finding covers it, or it
        // did not matter.
        { ...step, hasRecovered: step.hasRecovered || verdict !== "inconclusive" },
        (input) => unexplained.has(input),
        blamed.get(step)?.map(({ finding }) => finding),
      ),
    );
  }

  /** A passed run has not ended early: any planned step that it left out no longer applied to the application. */
  earlyEnd(verdict: Verdict): EarlyEnd | undefined {
    const end = this.#planEnd;
    if (verdict === "passed" || this.#startMs === 0 || !end?.unplayedSteps.length) return undefined;
    return end.cause === "bail" && verdict !== "failed" ? { ...end, cause: "other" } : end;
  }

  /** Gives an error or a known finding the names of the steps on which `results` blames it. */
  withSteps(finding: TalliedFinding): TalliedFinding {
    if (finding.severity === "warning") return finding;
    const names = this.#blame(finding).flatMap(({ step }) => step?.name ?? []);
    return { ...finding, steps: [...new Set(names)] };
  }

  /** Returns the share of each step in a finding. Harm before the first step, or at the last stop, belongs to none. */
  #blame(finding: TalliedFinding) {
    const shares = Map.groupBy(timesOf(finding), (timeMs) =>
      timeMs > this.#stopMs ? undefined : this.#ended.findLast(({ startMs }) => startMs < timeMs),
    );
    return Array.from(shares, ([step, { length }]) => ({
      step,
      finding: shares.size === 1 ? finding : { ...finding, count: length },
    }));
  }

  #endWait({ timeMs, isRepeated }: WaitEndEvent & RunEvent): void {
    if (isRepeated === true) return;
    const { lastStatus, hasFailed, goalName } = this.#liveness;
    this.#hasRecovered &&= !["stalled", "unknown"].includes(lastStatus.state);
    // Ignore an `idle` wait that was ended early: it may have been waiting only for input that earlier steps had lost.
    this.#isCutShort ||= hasFailed && lastStatus.state === "called-off" && goalName !== "idle";
    this.#end(timeMs);
  }

  /** Ends the step that awaits its recovery, if there is one. Without a wait, it has ended with its faults. */
  #end(waitEndMs?: number): void {
    if (this.#recovering === null) return;
    const { name, steps, outcome, skipReason, timeMs } = this.#recovering;
    const { deliveries, firstUnpassed } = this.#liveness;
    const endMs = waitEndMs ?? timeMs;
    const leftBehind: number[] = [];
    for (; this.#firstUnpassed < firstUnpassed; this.#firstUnpassed += 1)
      if (deliveries.sinks.length > 0 && deliveries.isPending(this.#firstUnpassed))
        leftBehind.push(this.#firstUnpassed);
    const isIdle = deliveries.lacksInputUnderFaults && deliveries.pendingInputs().length === 0;
    this.#ended.push({
      number: this.#ended.length + 1,
      name,
      aim: aimOf(name, steps[0]?.id ?? ""),
      ...(outcome === "hit" && isIdle ? WITHOUT_INPUT : { outcome, skipReason }),
      hasRecovered: this.#hasRecovered,
      isCutShort: this.#isCutShort,
      startMs: this.#startMs,
      endMs,
      leftBehind,
    });
    [this.#recovering, this.#startMs, this.#hasRecovered] = [null, endMs, true];
  }

  #settle(nowMs: number): void {
    if (this.#onSettled === undefined) return;
    for (const step of this.#ended.slice(this.#settledCount)) {
      const result = resultOf(step, (input) => this.#liveness.deliveries.isPending(input));
      const sinceMs = Math.max(step.endMs, this.#lateArrivalMs);
      if (result.absentCount > 0 && nowMs < sinceMs + TIMES.likelyLossMs) return;
      this.#settledCount += 1;
      this.#onSettled(result);
    }
  }
}

function resultOf(
  { outcome, hasRecovered, isCutShort, endMs, leftBehind, ...step }: Step,
  isAbsent: (input: number) => boolean,
  findings: readonly CodedFinding[] = [],
): CodedStep {
  const absentCount = leftBehind.filter(isAbsent).length;
  const facts = { ...step, durationMs: Math.round(endMs - step.startMs), findings, absentCount };
  if (findings.some(({ severity }) => severity === "error")) return { ...facts, result: "failed" };
  if (findings.length > 0) return { ...facts, result: "known" };
  if (absentCount > 0 || !hasRecovered || isCutShort) return { ...facts, result: "undecided" };
  return { ...facts, result: RESULTS[outcome] };
}

/** The outcome of a step that has hit only the requests of an idle application, such as its heartbeats. */
const WITHOUT_INPUT = {
  outcome: "nothing-to-test",
  skipReason: "No input was in flight.",
} as const;

const RESULTS = { hit: "passed", missed: "missed", "nothing-to-test": "skipped" } as const;

function isPrematureEnd(event: RunEvent): boolean {
  return event.kind === "engine-error" || (event.kind === "interruption" && !event.isRegularEnd);
}

/** Extracts the aim from a step id of the form "NAME AIM#POSITION". The steps of a fixed plan have no aim in their ids. */
function aimOf(name: string, id: string): string {
  return id.startsWith(`${name} `) ? id.slice(name.length, id.lastIndexOf("#")).trim() : "";
}
