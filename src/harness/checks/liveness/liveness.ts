import { must } from "../../../base/assert.ts";
import type { RunBeginEvent, RunEvent, WaitGoal } from "../../timeline/run-events.ts";
import { type Aggregate, hasAnswered } from "../aggregate.ts";
import type { Deliveries } from "../deliveries.ts";
import { TIMES } from "../times.ts";
import type { Traffic } from "../traffic.ts";
import { Blocks } from "./blocks.ts";
import { Completion } from "./completion.ts";
import { SuccessorGoal } from "./failover-goal.ts";
import { findBlindSpot, stallOfGroup, stallOfInputs, stallWithoutInput } from "./labels.ts";
import { type GoalName, ExpiredWaits } from "./expired-waits.ts";
import { RecoveryGoal } from "./recovery-goal.ts";
import { allCommits, allInput, commandExit, passingCheck } from "./stage-goals.ts";
import type { Block, LivenessDoubt, Silence, Stall, WaitStatus } from "./types.ts";
import { type Goal, Wait } from "./wait.ts";
import { Work } from "./work.ts";

/** The result of the liveness check for a whole run. It has held if there is neither a stall nor a doubt. */
export interface LivenessResult {
  readonly stalls: readonly Stall[];
  /**
   * The lag of each lagging group when the last wait ended, if the input is no topic. Each is a stall only if the audit finds
   * absent ids in it, because the timeline does not show which topic has an input.
   */
  readonly lagStalls: readonly Stall[];
  readonly blocks: readonly Block[];
  readonly doubts: readonly LivenessDoubt[];
  /** Whether the application had its full time. If not, as after Ctrl-C, an absent id may still have been on its way. */
  readonly hasRecoveryEnded: boolean;
  /** The inputs that have had their full time in some wait, whatever became of the later ones (rule `harm-stays`). */
  readonly timedOutInputs: readonly number[];
  /** The inputs that were still pending in the end, and have not had their time. Null unless a wait was cut short. */
  readonly unawaitedInputs: readonly number[] | null;
  /** Whether the application has sent a Fetch request. The ledger has only those that returned records. */
  readonly hasFetched: boolean;
  /** Whether the application is a command that has reported no failure by its exit code, and will retry nothing. */
  readonly hasCommandSucceeded: boolean;
}

/** The sinks after the application has stopped. */
export interface FinalSinks {
  /** Whether any input has had an output in every expected sink. */
  readonly hasComeThrough: boolean;
  readonly isReadable: boolean;
}

/**
 * Follows the waits of a run. The engine asks `wait` whether to wait on, and records when it stops. The labels and the
 * result follow from the events alone, so the audit of a saved run has the same.
 */
export class Liveness {
  /** The wait in progress. */
  wait: Wait | null = null;
  /** The goal of the latest wait, and the status with which the last one has ended. */
  goalName: GoalName = "recovery";
  lastStatus: WaitStatus = { state: "recovered" };
  /** Whether the application works, as far as the waits have shown. If not, another fault would test nothing. */
  hasRecovered = true;
  /** The application has worked on later input than those before this one. */
  firstUnpassed = 0;
  readonly #work: Work;
  readonly #completion: Completion;
  readonly #blocks: Blocks;
  readonly #expiredWaits: ExpiredWaits;
  /** Whether an entry of the option `known` may match a loss or a stall. */
  readonly #mayHarmBeKnown: (run: RunBeginEvent) => boolean;
  /** The inputs and the partitions that have had a whole timeout, and get no second one. */
  readonly #overdueInputs = new Set<number>();
  #stuckPartitions: readonly number[] = [];
  /** The first input after the begin of the latest wait for all input so far. Infinity if a step has followed that. */
  #firstAfterCatchUp = Infinity;
  #lagStalls: readonly Stall[] = [];
  #unawaitedInputs: readonly number[] | null = null;
  /** Set if the latest wait was for the option `check`, and has run out. It applies if the check passes after the stop. */
  #checkStall: Stall | null = null;
  /** Whether the last wait of a service has ended in the regular way. */
  #hasDrained = false;
  /** Whether a wait has run out for a reason that says nothing about the application's input. */
  #isBlind = false;

  /** `traffic` and `deliveries` must get each event first. */
  constructor(
    traffic: Traffic,
    deliveries: Deliveries,
    mayHarmBeKnown: (run: RunBeginEvent) => boolean,
  ) {
    this.#mayHarmBeKnown = mayHarmBeKnown;
    this.#work = new Work(traffic, deliveries);
    this.#completion = new Completion(this.#work);
    this.#expiredWaits = new ExpiredWaits(this.#work);
    this.#blocks = new Blocks(deliveries);
  }

  /** The recovery timeout: how long the application may make no progress. */
  get timeoutMs(): number {
    return this.#work.timeoutMs;
  }

  /** `ApplicationTimeouts.stepMs` documents it. */
  get stepTimeoutMs(): number {
    return Math.max(this.#work.timeoutMs, this.#work.defaultTimeoutMs);
  }

  /** The number of waits that have run out, not counting blocks and the option `check`. */
  get expiredWaitCount(): number {
    return this.#expiredWaits.count;
  }

  /** Whether a wait for a service has run out with a loss or a stall that no entry of the option `known` can match. */
  get hasFailed(): boolean {
    const work = this.#work;
    return this.#expiredWaits.hasHarm && work.run.isService && !this.#mayHarmBeKnown(work.run);
  }

  /** Whether the run has cut a wait short although the application was not working again. */
  get #isAbandoned(): boolean {
    return !this.hasRecovered && this.#unawaitedInputs !== null;
  }

  /**
   * The time at which the run cuts the current wait short, or Infinity. No second timeout can change the verdict of a run
   * that has failed. It waits only as long as a working application needs, and never for input that is long overtaken.
   */
  get cutOffMs(): number {
    const { wait } = this;
    if (wait === null || !this.hasFailed) return Infinity;
    if (this.#isAbandoned || this.#lacksOnlyOvertaken(wait.goal)) return -Infinity;
    // After a restart, the group may wait for the session of the old process to expire.
    const rejoinMs = this.#expiredWaits.isRestarting
      ? this.#work.traffic.memberTimeouts.sessionMs
      : 0;
    const neededMs = Math.max(TIMES.retryMarginMs, 2 * this.#work.baselineLatencyMs) + rejoinMs;
    return Math.min(wait.clockStartMs + neededMs, wait.deadlineMs);
  }

  /** Whether the application has stopped doing or accepting work, so that a restart may help. */
  get isStalled(): boolean {
    const status = this.lastStatus;
    if (this.hasRecovered || this.#isBlind) return false;
    if (status.state !== "unknown") return "stalls" in status;
    // A second restart would lead only to the same doubt again, after another timeout.
    if (this.#expiredWaits.doubtCount > 1) return false;
    // No restart helps if the cluster rejects the input, or if the feed's credentials have expired.
    const { doubt } = status;
    return doubt.code === "input-rejected" && !doubt.isLockedOut && this.#work.inputTopic === null;
  }

  get deliveries(): Deliveries {
    return this.#work.deliveries;
  }

  get aggregate(): Aggregate {
    return this.#work.aggregate;
  }

  read(event: RunEvent): void {
    for (const reader of [this.#work, this.#completion, this.#blocks, this.wait])
      reader?.read(event);
    if (event.kind === "wait-begin") {
      this.#begin(event, event.timeMs);
    } else if (event.kind === "step-begin") {
      this.#firstAfterCatchUp = Infinity;
    } else if (event.kind === "wait-end") {
      const wait = must(this.wait, "a wait has begun");
      this.wait = null;
      const silence = wait.silenceUntil(event.timeMs);
      if (event.isCalledOff === true) this.#callOff(wait.goal, silence);
      else this.#end(wait.goal, silence);
    } else if (event.kind === "cluster-health" && event.problems.length > 0) {
      // The application is not to blame for the last wait if a node has failed by itself.
      this.#expiredWaits.withdraw(this.lastStatus);
      [this.#isBlind, this.hasRecovered] = [true, false];
    }
  }

  /** Returns the result after the last event. `sinks` is null if the run has none. */
  result(sinks: FinalSinks | null): LivenessResult {
    const general = this.#completion.doubts();
    const { hasFinished } = this.#completion;
    const statuses = this.#expiredWaits.finalStatuses(sinks);
    const { isRight, last } = this.aggregate;
    if (this.#checkStall !== null && isRight && last !== null && hasAnswered(last))
      statuses.push({ state: "stalled", stalls: [this.#checkStall] });
    // If nothing has ever arrived, the description of the application is wrong rather than the application.
    const hasWorked = sinks?.hasComeThrough !== false;
    return {
      stalls: statuses.flatMap((each) => (hasWorked && "stalls" in each ? each.stalls : [])),
      lagStalls: this.#lagStalls,
      blocks: this.#blocks.lasting,
      doubts: [...general, ...statuses.flatMap((each) => ("doubt" in each ? each.doubt : []))],
      timedOutInputs: hasWorked ? this.#expiredWaits.timedOutInputs : [],
      unawaitedInputs: this.#unawaitedInputs,
      hasFetched: this.#work.traffic.firstFetchesMs.size > 0,
      hasRecoveryEnded: (this.#hasDrained || hasFinished) && hasWorked && !this.#isBlind,
      hasCommandSucceeded: hasFinished && !general.some(({ code }) => code === "run-broke"),
    };
  }

  #begin(event: WaitGoal, beginMs: number): void {
    // A stalled application gets another chance to recover only after a restart.
    if (event.goal === "recovery" && this.isStalled) this.#expiredWaits.noteRestart();
    if (event.goal === "catch-up") this.#firstAfterCatchUp = this.#work.inputCount;
    this.goalName = event.goal;
    this.wait = new Wait(this.#work, this.#goalOf(event, beginMs), beginMs);
  }

  #goalOf(event: WaitGoal, beginMs: number): Goal {
    const work = this.#work;
    const hasHadTime = (input: number): boolean =>
      this.#overdueInputs.has(input) ||
      this.#stuckPartitions.includes(work.deliveries.partitionOf(input));
    switch (event.goal) {
      case "recovery":
      case "input":
        return new RecoveryGoal(work, beginMs);
      case "failover":
        return new SuccessorGoal(work, event, beginMs);
      case "check":
        return passingCheck(work, beginMs);
      case "catch-up":
      case "idle":
        return allInput(work, beginMs, hasHadTime);
      case "end":
        if (!work.run.isService) return commandExit(work, () => this.#completion.hasFinished);
        return work.hasSink || !this.hasRecovered
          ? allInput(work, beginMs, hasHadTime)
          : allCommits(work, beginMs);
    }
  }

  #lacksOnlyOvertaken(goal: Goal): boolean {
    return goal.awaited?.().every((input) => this.deliveries.isLongOvertaken(input)) === true;
  }

  /** A wait that is cut short shows no harm. Unless the application is known to work, no further fault follows it. */
  #callOff(goal: Goal, silence: Silence): void {
    const name = this.goalName;
    this.lastStatus = { state: "called-off" };
    if (!this.hasFailed) return;
    this.#unawaitedInputs ??= [];
    if (name === "end") {
      this.#unawaitedInputs = goal.awaited?.() ?? [];
      if (this.#hasTail) this.deliveries.firstAfterLastWait = this.#firstAfterCatchUp;
      this.#endRun(this.lastStatus, silence);
    } else if (name !== "failover" && name !== "idle")
      this.hasRecovered &&= this.#lacksOnlyOvertaken(goal);
  }

  #end(goal: Goal, silence: Silence): void {
    const name = this.goalName;
    // The input that is left may need later input, as an open window does. The audit decides whether it is missing.
    const isTail = name === "end" && this.#hasTail;
    if (isTail) this.deliveries.firstAfterLastWait = this.#firstAfterCatchUp;
    const status: WaitStatus =
      goal.isMet || isTail ? { state: "recovered" } : this.#label(goal, silence);
    this.lastStatus = status;
    this.#checkStall =
      name === "check" && !goal.isMet ? stallWithoutInput(this.#work, silence, "check") : null;
    // `Aggregate` decides what a failing command means.
    if (name === "check") return;
    this.#addExpiredWait(status, silence);
    // A failover changes nothing else, because its node comes back. Nor does a silence, because the input does.
    if (goal instanceof RecoveryGoal) this.#endRecovery(goal, status);
    else if (name === "catch-up") this.#endStage(status);
    else if (name === "end") this.#endRun(status, silence);
  }

  #addExpiredWait(status: WaitStatus, silence: Silence): void {
    const inputs = this.#pendingThroughout(silence);
    const timedOut = stallOfInputs(this.#work, silence, inputs, null);
    this.#expiredWaits.add(
      { name: this.goalName, status, timedOut },
      { wasWorking: this.hasRecovered },
    );
    // After a doubt, only another wait can tell whether the input is stalled or missing.
    if ("stalls" in status) for (const input of inputs) this.#overdueInputs.add(input);
  }

  /** Whether the application has worked throughout the last wait, and the run has then cut off its input. */
  get #hasTail(): boolean {
    const { hasFeed, hasSink, deliveries } = this.#work;
    const isCutOff = hasFeed || deliveries.source?.hasDriver === true;
    return isCutOff && hasSink && this.hasRecovered && this.#firstAfterCatchUp < Infinity;
  }

  /** Returns the inputs that a service on a healthy cluster was seen not to deliver during a whole silence. */
  #pendingThroughout({ lastProgressMs }: Silence): number[] {
    if (this.#isBlind || this.goalName === "failover" || !this.#work.run.isService) return [];
    const { acceptedMs } = this.deliveries;
    return this.deliveries
      .pendingInputs()
      .filter((input) => (acceptedMs[input] ?? Infinity) <= lastProgressMs);
  }

  /** A blind spot or a block explains a wait that has run out better than the goal's own label. */
  #label(goal: Goal, silence: Silence): WaitStatus {
    const status = goal.label(silence);
    const name = this.goalName;
    if (status.state === "recovered" || name === "check" || !this.#work.run.isService)
      return status;
    // A sink that the application serves may be what waits for input. If it stays unreadable, the next wait says so.
    if (name === "idle") return status;
    const doubt = findBlindSpot(this.#work, silence.endMs);
    this.#isBlind ||= doubt !== null;
    if (doubt !== null) return { state: "unknown", doubt };
    if (name === "failover" || this.#isPassingInputOn(status, silence)) return status;
    const block = this.#blocks.explain(status, silence.endMs);
    return block === null ? status : { state: "blocked", block };
  }

  /** Whether all input has kept arriving during a stall, as in an alternative sink. The application has then stopped at none. */
  #isPassingInputOn(status: WaitStatus, silence: Silence): boolean {
    const isWithoutInput = status.state === "stalled" && status.stalls[0]?.inputs === undefined;
    return isWithoutInput && this.#work.isFed && this.#pendingThroughout(silence).length === 0;
  }

  #endRecovery(goal: RecoveryGoal, { state }: WaitStatus): void {
    this.hasRecovered = state === "recovered";
    this.#stuckPartitions = goal.stuckPartitions;
    if (!this.hasRecovered || !this.#work.run.isService) return;
    this.firstUnpassed = goal.backlog.firstNewInput;
    this.#expiredWaits.resumeAt(this.firstUnpassed);
  }

  /** An application that has gone past some input still works. */
  #endStage(status: WaitStatus): void {
    this.hasRecovered &&= status.state === "recovered" || status.state === "overdue";
    if (!("stalls" in status)) return;
    const inputs = status.stalls[0]?.inputs ?? [];
    for (const input of inputs) this.#overdueInputs.add(input);
    if (status.state === "stalled")
      this.#stuckPartitions = [...new Set(inputs.map((each) => this.deliveries.partitionOf(each)))];
  }

  #endRun(status: WaitStatus, silence: Silence): void {
    const work = this.#work;
    this.#endStage(status);
    if (!work.run.isService) return;
    this.#hasDrained = true;
    if (work.inputTopic === null)
      this.#lagStalls = work.groupsWithLag.map((group) => stallOfGroup(work, silence, group));
  }
}
