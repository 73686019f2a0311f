import type { GroupLagEvent, RunEvent } from "../../timeline/run-events.ts";
import { type ProcessTraffic, UNKNOWN_PROCESS } from "../traffic.ts";
import { Deadline } from "./deadline.ts";
import type { Pause } from "./types.ts";
import type { Work } from "./work.ts";

/** Beyond this many further outputs for each input, a replay is a loop and not progress. */
const MAX_REPLAY_COUNT = 10;

/**
 * The application's progress since a wait began. Input is old or new by that time. Only finitely many events
 * move the deadline, so that the healthy partitions cannot prolong the wait for a stuck one.
 */
export class Progress {
  readonly work: Work;
  readonly beginMs: number;
  readonly deadline: Deadline;
  /** The input after the last one that was sent before the wait began. */
  firstNewInput: number;
  readonly #awaitsCommits: boolean;
  readonly #firstOutputCount: number;
  readonly #oldPartitions: ReadonlySet<number>;
  /** The partitions that have got new input, and whether any of it has arrived. */
  readonly #hasDelivered = new Map<number, boolean>();
  /** The first measurement of each group that began during the wait. */
  readonly #firstLags = new Map<string, GroupLagEvent>();
  /** The values that the counters of progress have had, as texts. To return to one is no progress. */
  readonly #counters = new Set<string>();

  constructor(work: Work, beginMs: number, { awaitsCommits = false } = {}) {
    this.work = work;
    this.beginMs = beginMs;
    this.deadline = new Deadline(work, beginMs);
    this.#awaitsCommits = awaitsCommits;
    this.firstNewInput = work.inputCount;
    this.#firstOutputCount = work.deliveries.arrivalCount;
    this.#oldPartitions = new Set(work.partitions);
    this.#counters.add(this.#readCounters());
  }

  get pauses(): readonly Pause[] {
    return this.deadline.pauses;
  }

  get isOldInputPending(): boolean {
    return this.work.oldestPending < this.firstNewInput;
  }

  get hasNewInput(): boolean {
    return this.#hasDelivered.size > 0;
  }

  get hasNewOutput(): boolean {
    return this.work.deliveries.arrivalCount !== this.#firstOutputCount;
  }

  /** Whether a partition has got new input, and none of that has arrived. */
  get hasStuckPartition(): boolean {
    return this.work.hasSink && [...this.#hasDelivered.values()].includes(false);
  }

  /** Whether a partition has had old input, and no new input yet. */
  get hasUntestedPartition(): boolean {
    return [...this.#oldPartitions].some((partition) => !this.#hasDelivered.has(partition));
  }

  /**
   * Output from a consumer's buffer does not show that it has reconnected to the brokers. A Fetch does, and
   * so does a commit: a slow consumer may not fetch for a long time.
   */
  get haveConsumersResumed(): boolean {
    const { processes, lags } = this.work.traffic;
    const consumers = [...processes.values()].filter(({ fetches }) => fetches.isSteady);
    return (
      consumers.length === 0 ||
      consumers.some(({ fetches }) => fetches.lastMs >= this.beginMs) ||
      [...this.#firstLags].some(
        ([name, first]) => (lags.get(name)?.committed ?? 0) > first.committed,
      )
    );
  }

  /** The processes that wrote steadily or whose last write failed, and that have not written since. */
  get silentWriters(): ProcessTraffic[] {
    if (this.work.isFed) return [];
    return [...this.work.traffic.processes.values()].filter(
      (process) =>
        process.name !== UNKNOWN_PROCESS &&
        process.writes.lastMs < this.beginMs &&
        // A pipeline without input has nothing to write.
        ((hasFailedWrite(process) && !this.#isRelieved(process)) ||
          (process.writes.isSteady && process.fetches.count === 0)),
    );
  }

  /**
   * The groups that have not committed everything that there was at the begin. Later records do not count,
   * because a group that also reads the application's own traffic is always a little behind.
   */
  get laggingGroups(): GroupLagEvent[] {
    return [...this.work.traffic.lags.values()].filter(({ group, pending, committed }) => {
      const first = this.#firstLags.get(group);
      return first === undefined || (pending > 0 && committed < first.committed + first.pending);
    });
  }

  read(event: RunEvent): void {
    this.deadline.read(event);
    if (event.kind === "group-lag" && event.startMs >= this.beginMs)
      if (!this.#firstLags.has(event.group)) this.#firstLags.set(event.group, event);
    const signs = [
      this.#readArrivals(),
      event.kind === "input" && this.#readInput(event.timeMs - (event.latencyMs ?? 0)),
      (event.kind === "group-lag" || event.kind === "sink-read") && this.#haveCountersMoved(),
    ];
    if (signs.includes(true)) this.deadline.onProgress(event.timeMs);
  }

  /** Returns whether the last event has brought an old input, or the first new one of an old partition. */
  #readArrivals(): boolean {
    const { deliveries } = this.work;
    let hasProgressed = false;
    for (const input of deliveries.justArrived) {
      const partition = deliveries.partitionOf(input);
      hasProgressed ||=
        input < this.firstNewInput ||
        (this.#oldPartitions.has(partition) && this.#hasDelivered.get(partition) === false);
      if (input >= this.firstNewInput) this.#hasDelivered.set(partition, true);
    }
    return hasProgressed;
  }

  /** Returns whether the last input moves the deadline: it is old, or the first new one of an old partition. */
  #readInput(sentMs: number): boolean {
    // The application may have processed it long before its acknowledgement, so its output shows no recovery.
    if (sentMs < this.beginMs) {
      this.firstNewInput = this.work.inputCount;
      this.#hasDelivered.clear();
      return true;
    }
    const partition = this.work.deliveries.partitionOf(this.work.inputCount - 1);
    if (this.#hasDelivered.has(partition)) return false;
    this.#hasDelivered.set(partition, false);
    return this.#oldPartitions.has(partition);
  }

  #haveCountersMoved(): boolean {
    const { size } = this.#counters;
    return this.#counters.add(this.#readCounters()).size > size;
  }

  /** A replay is progress until new input arrives. So are the awaited commits. */
  #readCounters(): string {
    const { deliveries } = this.work;
    const maxCount = this.#firstOutputCount + MAX_REPLAY_COUNT * this.firstNewInput;
    const hasNewArrival = [...this.#hasDelivered.values()].includes(true);
    const outputCount = hasNewArrival ? -1 : Math.min(deliveries.arrivalCount, maxCount);
    const lagging = this.#awaitsCommits ? this.laggingGroups : [];
    return [outputCount, ...lagging.map((lag) => lag.committed)].join();
  }

  /**
   * Whether the last write of a process was for the partitions that it had before, and another member of its group writes.
   * That one may have got them, and an idle instance owes nothing (rule `recover-each-partition`).
   */
  #isRelieved(process: ProcessTraffic): boolean {
    if (process.assignedMs <= (process.lastWrite?.timestampMs ?? 0)) return false;
    return [...this.work.traffic.groups.values()].some(
      ({ processes }) =>
        processes.has(process) &&
        [...processes].some(({ writes }) => writes.lastMs >= this.beginMs),
    );
  }
}

export function hasFailedWrite({ lastWrite, writes }: ProcessTraffic): boolean {
  return lastWrite !== null && lastWrite.timestampMs > writes.lastMs;
}
