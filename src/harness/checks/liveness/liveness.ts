import { must } from "../../../base/assert.ts";
import type { RunEvent, WaitBeginEvent } from "../../timeline/run-events.ts";
import type { Aggregate } from "../aggregate.ts";
import type { Deliveries } from "../deliveries.ts";
import type { Traffic } from "../traffic.ts";
import { Blocks } from "./blocks.ts";
import { CheckWait } from "./check-wait.ts";
import { Completion } from "./completion.ts";
import { findLagStalls } from "./diagnosis.ts";
import { FailoverWait } from "./failover-wait.ts";
import type { LeftBehind } from "./left-behind.ts";
import { obligationOf } from "./obligation.ts";
import type { Block, LivenessDoubt, Pause, Stall, Wait, WaitStatus } from "./types.ts";
import { type AfterFault, DrainWait, LeftBehindWait, RecoveryWait } from "./waits.ts";
import { Work } from "./work.ts";

/** The result of the liveness check for a whole run. It has held if there is neither a stall nor a doubt. */
export interface LivenessResult {
  readonly stalls: readonly Stall[];
  /**
   * The lag of each lagging group when the last wait ended, if the input is no topic. Each is a stall only if the audit finds
   * absent ids in it, because the timeline does not show which topic has an input.
   */
  readonly lagStalls: readonly Stall[];
  /** The pauses that exceeded the recovery timeout, and ended by themselves. */
  readonly pauses: readonly Pause[];
  readonly blocks: readonly Block[];
  readonly doubts: readonly LivenessDoubt[];
  /** Whether the application had its full time. If not, as after Ctrl-C, an absent id may still have been on its way. */
  readonly hasRecoveryEnded: boolean;
  /** Whether the application has sent a Fetch request. The ledger has only those that returned records. */
  readonly hasFetched: boolean;
  /** Whether the application is a command that has reported no failure by its exit code, and will retry nothing. */
  readonly hasCommandSucceeded: boolean;
}

/** The sinks after the application has stopped. */
export interface FinalSinks {
  readonly arrivedCount: number;
  readonly absentCount: number;
  readonly isReadable: boolean;
}

/**
 * Checks that the application goes on working after each fault. A run asks `statusAt` whether to wait on, and the
 * audit asks `result` after the same events (rule `pure-verdict`).
 */
export class Liveness {
  /** The status with which the last wait has ended. */
  lastStatus: WaitStatus = { state: "recovered" };
  readonly #work: Work;
  readonly #completion: Completion;
  readonly #blocks: Blocks;
  readonly #pauses: Pause[] = [];
  #current: Wait | null = null;
  /** Its wait reads the events after its end too, in case the application goes on by itself. */
  #afterFault: AfterFault | null = null;
  /** The statuses of the failovers that have run out. */
  readonly #failovers: WaitStatus[] = [];
  /** The wait after all faults, and the status with which it has ended. */
  #atEnd: { readonly wait: Wait; readonly status: WaitStatus } | null = null;
  #lagStalls: readonly Stall[] = [];
  #clusterProblems: readonly string[] = [];

  /** `traffic` and `deliveries` must get each event first. */
  constructor(traffic: Traffic, deliveries: Deliveries) {
    this.#work = new Work(traffic, deliveries);
    this.#completion = new Completion(this.#work);
    this.#blocks = new Blocks(deliveries.irregular);
  }

  /** How long the application may make no progress. */
  get timeoutMs(): number {
    return this.#work.timeoutMs;
  }

  /** During the last wait for a service, the time at which it runs out. Progress, a restart and retries postpone that. */
  get drainEndMs(): number | undefined {
    return this.#current instanceof DrainWait ? this.#current.endMs : undefined;
  }

  /** Whether the application has recovered from every fault. If not, another could cure it and hide a stall. */
  get hasRecovered(): boolean {
    const state = this.#afterFault?.status.state ?? "recovered";
    return this.#failovers.length === 0 && state === "recovered";
  }

  /** Whether the application has stalled after the last fault. If it goes on during the drain, that was only a pause. */
  get isStalled(): boolean {
    return this.#afterFault?.status.state === "stalled";
  }

  get deliveries(): Deliveries {
    return this.#work.deliveries;
  }

  get leftBehind(): LeftBehind {
    return this.#work.leftBehind;
  }

  get aggregate(): Aggregate {
    return this.#work.aggregate;
  }

  read(event: RunEvent): void {
    this.#work.read(event);
    this.#completion.read(event);
    this.#blocks.read(event);
    this.#afterFault?.wait.read(event);
    if (this.#current !== this.#afterFault?.wait) this.#current?.read?.(event);
    if (event.kind === "wait-begin") this.#current = this.#beginWait(event, event.timeMs);
    else if (event.kind === "wait-end") this.#endWait(event.timeMs);
    else if (event.kind === "phase" && event.phase === "faults") this.#atEnd = null;
    else if (event.kind === "cluster-health") this.#clusterProblems = event.problems;
  }

  /** Returns the state of the wait in progress. */
  statusAt(nowMs: number): WaitStatus {
    const wait = must(this.#current, "a wait has begun");
    const status = obligationOf(this.#work).statusOf(wait, nowMs);
    const isAboutInput = ![FailoverWait, CheckWait, LeftBehindWait].some(
      (type) => wait instanceof type,
    );
    return isAboutInput ? this.#blocks.statusOf(status, nowMs) : status;
  }

  /** Returns the result after the last event. `sinks` is null if the run has none. */
  result(sinks: FinalSinks | null): LivenessResult {
    const general = this.#completion.doubts();
    const excuses = this.#excuses();
    const statuses = excuses.length > 0 ? [] : this.#finalStatuses(sinks);
    const doubts = statuses.flatMap((each) => (each.state === "unknown" ? each.doubt : []));
    const stalls = statuses.flatMap((each) => (each.state === "stalled" ? each.stalls : []));
    // If nothing has ever arrived, the description of the application is wrong rather than the application.
    const isObserved =
      sinks?.arrivedCount !== 0 &&
      excuses.length === 0 &&
      !doubts.some(({ code }) => code === "recovery-unobserved" || code === "not-restarted");
    return {
      stalls: stalls.filter(
        ({ pending }) =>
          sinks?.arrivedCount !== 0 && !(pending === "inputs" && this.#mayHideOutput(sinks)),
      ),
      lagStalls: this.#lagStalls,
      pauses: excuses.length > 0 ? [] : this.#pauses,
      blocks: excuses.length > 0 ? [] : this.#lastingBlocks(),
      doubts: [...general, ...excuses, ...doubts],
      hasFetched: this.#work.traffic.firstFetchesMs.size > 0,
      hasRecoveryEnded: this.#hasHadTime && isObserved,
      hasCommandSucceeded:
        this.#completion.hasFinished && !general.some(({ code }) => code === "run-broke"),
    };
  }

  /**
   * Whether inputs may have arrived unseen, which is a doubt about the sink and no stall. A read that hangs reports
   * its error only later.
   */
  #mayHideOutput(sinks: FinalSinks | null): boolean {
    return sinks?.isReadable === false;
  }

  /** An application that writes in batches keeps the last one until it is stopped. That is no block. */
  #lastingBlocks(): Block[] {
    const { deliveries } = this.#work;
    const isWaiting = (input: number): boolean =>
      !deliveries.variants.has(input) && !deliveries.hasArrived(input);
    return [...this.#blocks.found.values()].filter(
      ({ input, sign, isSkipped }) =>
        isSkipped ||
        sign !== "no-progress" ||
        deliveries.ids.some((_, later) => later > input && isWaiting(later)),
    );
  }

  /** Whether the application has finished, or a drain has come to its end. */
  get #hasHadTime(): boolean {
    const isDrained =
      this.#atEnd?.wait instanceof DrainWait && this.#atEnd.status.state !== "waiting";
    return isDrained || this.#completion.hasFinished;
  }

  #beginWait(event: WaitBeginEvent, beginMs: number): Wait {
    const work = this.#work;
    if (event.goal === "failover") return new FailoverWait(work, event, beginMs);
    if (event.goal === "check") return new CheckWait(work, beginMs);
    if (event.goal === "left-behind") return new LeftBehindWait(work, beginMs);
    if (event.goal === "end") return obligationOf(work).lastWait(work, beginMs, this.#afterFault);
    const wait = new RecoveryWait(work, beginMs, { catchesUp: event.goal === "catch-up" });
    this.#afterFault = { wait, status: { state: "waiting" } };
    return wait;
  }

  #endWait(timeMs: number): void {
    const wait = must(this.#current, "a wait has begun");
    const status = this.statusAt(timeMs);
    if (status.state === "blocked") this.#blocks.add(status.block);
    this.#current = null;
    this.lastStatus = status;
    // `Aggregate` decides what follows from it.
    if (wait instanceof CheckWait) return;
    this.#pauses.push(...wait.pauses);
    if (wait instanceof DrainWait) this.#lagStalls = findLagStalls(wait, timeMs);
    if (wait === this.#afterFault?.wait) this.#endRecovery(this.#afterFault, status, timeMs);
    else if (wait instanceof LeftBehindWait) {
      if (status.state === "overdue") this.leftBehind.onOverdue();
    } else if (!(wait instanceof FailoverWait)) this.#endDrain(wait, status, timeMs);
    else if (status.state !== "recovered" && status.state !== "waiting")
      this.#failovers.push(status);
  }

  /** An idle application has not shown that it has gone past its old input. */
  #endRecovery(afterFault: AfterFault, status: WaitStatus, endMs: number): void {
    afterFault.status = status;
    if (status.state !== "recovered" || status.isIdle === true) return;
    if (this.#work.hasSink) this.leftBehind.onRecovery(afterFault.wait.firstNewInput, endMs);
  }

  /** A stall that has ended before the application is stopped was a pause (rule `slow-is-not-stalled`). */
  #endDrain(wait: Wait, status: WaitStatus, endMs: number): void {
    const afterFault = this.#afterFault;
    this.#atEnd = { wait, status };
    if (afterFault?.status.state !== "stalled" || !afterFault.wait.isMet) return;
    const lastProgressMs = afterFault.status.stalls[0]?.lastProgressMs ?? endMs;
    const isSame = (pause: Pause): boolean => pause.lastProgressMs === lastProgressMs;
    this.#pauses.push(afterFault.wait.pauses.find(isSame) ?? { lastProgressMs, endMs });
    afterFault.status = { state: "recovered" };
  }

  /** The first wait that ran out tells what happened. The drain after it only lets the rest of the work end. */
  #finalStatuses(sinks: FinalSinks | null): WaitStatus[] {
    const [afterFault, last] = [this.#afterFault?.status, this.#atEnd?.status];
    const isRepetition = this.isStalled || afterFault?.state === last?.state;
    const statuses = [afterFault ?? [], isRepetition ? [] : (last ?? [])].flat();
    return [
      ...this.#failovers,
      ...statuses.flatMap((status): WaitStatus | [] => {
        if (status.state !== "stalled" || status.stalls[0]?.pending !== "inputs") return status;
        if (sinks?.absentCount !== 0) return status;
        // An application that writes in batches keeps the last one until it is stopped. That is no stall.
        return status === last ? [] : { state: "unknown", doubt: { code: "output-held-back" } };
      }),
    ];
  }

  /** Returns the reasons why the application is not to blame for a lack of progress, or for inputs that it never got. */
  #excuses(): LivenessDoubt[] {
    const problems = this.#clusterProblems;
    return problems.length > 0 ? [{ code: "cluster-unhealthy", problems }] : [];
  }
}
