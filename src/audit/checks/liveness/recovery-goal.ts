import type { RunEvent } from "../../../timeline/run-events.ts";
import { TIMES } from "../common/times.ts";
import { type ProcessTraffic, UNKNOWN_PROCESS } from "../processes/process-traffic.ts";
import { Backlog } from "./backlog.ts";
import {
  IDLE,
  labelInputs,
  labelStoppedGroups,
  noProgress,
  stallOfWrite,
  stallWithoutInput,
} from "./labels.ts";
import type { Silence, WaitStatus } from "../results/liveness.ts";
import type { Goal } from "./wait.ts";
import type { Work } from "./work.ts";

/**
 * The goal between two steps: on each partition, an input that was sent after the wait began reaches the expected sinks,
 * and each instance is in its consumer group. The arrival of older input restarts the timeout, but only a `catch-up` wait
 * requires it. If the run lacks a feed or a sink, the clients' Fetch and Produce requests must show the recovery.
 */
export class RecoveryGoal implements Goal {
  readonly backlog: Backlog;
  readonly timeoutMs: number | undefined;
  readonly #work: Work;
  readonly #beginMs: number;
  readonly #oldPartitions: ReadonlySet<number>;
  readonly #oldOutputCount: number;
  /** The partitions that have got new input, and whether any of it has arrived. */
  readonly #hasDelivered = new Map<number, boolean>();

  constructor(work: Work, beginMs: number) {
    this.backlog = new Backlog(work, beginMs);
    this.timeoutMs = work.run.isService ? undefined : TIMES.retryMarginMs;
    this.#work = work;
    this.#beginMs = beginMs;
    this.#oldPartitions = new Set(work.partitions);
    this.#oldOutputCount = work.deliveries.arrivalCount;
  }

  /** A stuck partition shows only once it has input, so the goal is not met until the feed has written to every partition again. */
  get isMet(): boolean {
    const hasFedAll = this.#oldPartitions.isSubsetOf(this.#hasDelivered);
    const isFullyWorking = !this.#isDiverting && this.#work.memberships.dropouts.length === 0;
    return this.#worksAgain && isFullyWorking && (hasFedAll || !this.#work.isFed);
  }

  /** The partitions that have got new input, of which none has arrived. */
  get stuckPartitions(): number[] {
    if (!this.#work.hasSink) return [];
    return [...this.#hasDelivered].flatMap(([partition, isThrough]) =>
      isThrough ? [] : partition,
    );
  }

  read(event: RunEvent): boolean {
    const { deliveries, inputCount } = this.#work;
    let isProgress = this.backlog.read(event);
    // The feed has just had a late acknowledgement for an input that it sent before the wait. `Backlog` now counts all
    // input so far as old, so each partition must deliver again.
    if (event.kind === "input" && isProgress) this.#hasDelivered.clear();
    else if (event.kind === "input" && event.failure === undefined)
      isProgress = this.#advance(inputCount - 1, false);
    for (const input of deliveries.justArrived)
      if (input >= this.backlog.firstNewInput && this.#advance(input, true)) isProgress = true;
    return isProgress;
  }

  label(silence: Silence): WaitStatus {
    const work = this.#work;
    const stuck = this.stuckPartitions;
    // A command never stalls, because it may have nothing more to send.
    if (!work.run.isService) return IDLE;
    if (this.#worksAgain) return this.#labelPartial(silence);
    const groups = work.hasFeed ? work.groupsWithLag : this.backlog.laggingGroups;
    const inputs = work.deliveries
      .pendingInputs()
      .filter((input) => stuck.includes(work.deliveries.partitionOf(input)));
    if (inputs.length > 0) return labelInputs(work, silence, { inputs, groups, isStuck: true });
    const stalls = this.#silentWriters
      .filter((process) => hasFailedWrite(process) && process.writes.isSteady)
      .map((process) => stallOfWrite(silence, process));
    if (stalls.length > 0) return { state: "stalled", stalls };
    return labelStoppedGroups(work, silence, groups) ?? this.#doubt(silence);
  }

  /**
   * Returns the status of a wait that has timed out although input kept arriving: an instance is out of its group, input
   * goes only to an `--or-expect` sink, or some partition just got no input.
   */
  #labelPartial(silence: Silence): WaitStatus {
    const work = this.#work;
    const stalls = work.memberships.dropouts.map(({ process, group }) => ({
      ...stallWithoutInput(work, silence, "membership", process),
      group,
    }));
    if (stalls.length > 0) return { state: "stalled", stalls };
    if (!this.#isDiverting) return IDLE;
    return { state: "stalled", stalls: [stallWithoutInput(work, silence, "expected-output")] };
  }

  /**
   * Whether a partition's new input has arrived only in `--or-expect` sinks, such as a dead letter topic. A partition whose
   * input has never reached the expected sinks is exempt, because that may be its normal route.
   */
  get #isDiverting(): boolean {
    return [...this.#work.newestThrough].some(
      ([partition, input]) =>
        this.#hasDelivered.get(partition) === true && input < this.backlog.firstNewInput,
    );
  }

  #doubt(silence: Silence): WaitStatus {
    const work = this.#work;
    if (!this.#lacksInput) return noProgress(work, silence, this.#silentWriters[0]?.name);
    const waitedMs = silence.endMs - silence.lastProgressMs;
    const { inputError: error, isLockedOut } = work.deliveries;
    return { state: "unknown", doubt: { code: "input-rejected", waitedMs, error, isLockedOut } };
  }

  /**
   * Records that a new input was accepted or has arrived, and returns whether that is progress. Only the first acceptance
   * and the first arrival on each partition are, and only on partitions that had input before the wait.
   */
  #advance(input: number, hasArrived: boolean): boolean {
    const partition = this.#work.deliveries.partitionOf(input);
    const known = this.#hasDelivered.get(partition);
    if (known === true || known === hasArrived) return false;
    this.#hasDelivered.set(partition, hasArrived);
    return this.#oldPartitions.has(partition);
  }

  get #worksAgain(): boolean {
    const { isFed, hasSink, deliveries, oldestPending, inputCount } = this.#work;
    if (this.stuckPartitions.length > 0 || this.#lacksInput) return false;
    if (isFed) return true;
    // Without a sink, only a commit shows that the application has got past an invalid or unusual input.
    if (!hasSink && deliveries.irregular.unpassed !== undefined) return false;
    if (oldestPending < inputCount && deliveries.arrivalCount === this.#oldOutputCount)
      return false;
    return this.#haveConsumersResumed && this.#silentWriters.length === 0;
  }

  /**
   * Whether the wait still needs a new input to be accepted. A `topic:` feed without a sink needs none: the brokers accept
   * its input whatever state the application is in, so an acceptance would show nothing.
   */
  get #lacksInput(): boolean {
    const { hasFeed, hasSink, inputTopic } = this.#work;
    return hasFeed && (hasSink || inputTopic === null) && this.#hasDelivered.size === 0;
  }

  /**
   * Whether a consumer has reconnected since the wait began, or there is no consumer. A Fetch request shows that, and so
   * does a commit by a consumer that is too slow to need a fetch. Output does not, because it may come from buffered
   * records.
   */
  get #haveConsumersResumed(): boolean {
    const { processes } = this.#work.traffic;
    const consumers = [...processes.values()].filter(({ fetches }) => fetches.isSteady);
    return (
      consumers.length === 0 ||
      consumers.some(({ fetches }) => fetches.lastMs >= this.#beginMs) ||
      this.backlog.hasNewCommit
    );
  }

  /** The processes that are expected to produce, but have had no successful write since the wait began. */
  get #silentWriters(): ProcessTraffic[] {
    if (this.#work.isFed) return [];
    return [...this.#work.traffic.processes.values()].filter(
      (process) =>
        process.name !== UNKNOWN_PROCESS &&
        process.writes.lastMs < this.#beginMs &&
        // Expect a write after a failed one, or from a steady producer that consumes nothing. A process that also consumes
        // may just have no input.
        ((hasFailedWrite(process) && !this.#hasHandedOverPartitions(process)) ||
          (process.writes.isSteady && process.fetches.count === 0)),
    );
  }

  /** Whether a process has lost its partitions since its last write, and another member of its group writes instead. */
  #hasHandedOverPartitions(process: ProcessTraffic): boolean {
    if (process.assignedMs <= (process.lastWrite?.timestampMs ?? 0)) return false;
    return [...this.#work.traffic.groups.values()].some(
      ({ processes }) =>
        processes.has(process) &&
        [...processes].some(({ writes }) => writes.lastMs >= this.#beginMs),
    );
  }
}

function hasFailedWrite({ lastWrite, writes }: ProcessTraffic): boolean {
  return lastWrite !== null && lastWrite.timestampMs > writes.lastMs;
}
