import type {
  GroupLagEvent,
  InputEvent,
  RunEvent,
  SinkReadEvent,
} from "../../../timeline/run-events.ts";
import type { Work } from "./work.ts";

interface GroupProgress {
  /** The first measurement of the group's lag during the wait. */
  readonly first: GroupLagEvent;
  /** The highest sum of the group's committed offsets during the wait. */
  readonly committed: number;
  /** Like `committed`, but without the offsets of new input. */
  readonly oldCommitted: number;
}

/**
 * The work that the application had when a wait began. Input that was sent before then is "old", and later input is "new".
 * Only work on old input counts as progress. Otherwise a healthy partition or sink would restart the timeout forever while
 * another one is stuck.
 */
export class Backlog {
  /** The input after the last one that was sent before the wait began. */
  firstNewInput: number;
  readonly #work: Work;
  readonly #beginMs: number;
  readonly #groups = new Map<string, GroupProgress>();
  /** The offset of the first new input in each partition of the feed's topic. */
  readonly #firstNewOffsets = new Map<number, number>();
  /** The sinks that have an output of new input. */
  readonly #currentSinks = new Set<string>();
  /** The old inputs that have been delivered again during the wait. */
  readonly #repeated = new Set<number>();
  #outputCount: number;
  /**
   * The total number of outputs up to which a duplicate counts as progress. A consumer may reprocess all old input once,
   * which doubles the total. More duplicates than that indicate an endless loop.
   */
  #maxOutputCount: number;

  constructor(work: Work, beginMs: number) {
    this.#work = work;
    this.#beginMs = beginMs;
    this.firstNewInput = work.inputCount;
    this.#outputCount = work.deliveries.arrivalCount;
    this.#maxOutputCount = 2 * this.#outputCount;
  }

  /**
   * The groups that have not committed all the records that they had pending when the wait began. Later records do not
   * count, because a group that also reads the application's own output always has some lag.
   */
  get laggingGroups(): string[] {
    return [...this.#work.traffic.lags.values()].flatMap(({ group, pending, committed }) => {
      const first = this.#groups.get(group)?.first;
      return first === undefined || (pending > 0 && committed < endOf(first)) ? group : [];
    });
  }

  get hasNewCommit(): boolean {
    return [...this.#groups.values()].some(({ first, committed }) => committed > first.committed);
  }

  /** Returns whether the event is progress: old input was accepted, delivered, delivered again or committed. */
  read(event: RunEvent): boolean {
    if (event.kind === "group-lag") return this.#readLag(event);
    if (event.kind === "sink-read") return this.#readOutputs(event);
    // After a crash, duplicates no longer count as progress, because a crash loop writes the same outputs after each start.
    if (event.kind === "process-exit" && event.ownCode !== undefined) this.#maxOutputCount = 0;
    return event.kind === "input" && this.#readInput(event, event.timeMs);
  }

  #readInput({ partition, offset, latencyMs = 0 }: InputEvent, timeMs: number): boolean {
    // Use the time at which the input was sent. The application may have processed it long before the feed got the
    // acknowledgement.
    const isOld = timeMs - latencyMs < this.#beginMs;
    if (isOld) {
      this.firstNewInput = this.#work.inputCount;
      this.#firstNewOffsets.clear();
      this.#currentSinks.clear();
    } else if (offset !== undefined && !this.#firstNewOffsets.has(partition))
      this.#firstNewOffsets.set(partition, offset);
    return isOld;
  }

  #readOutputs({ sink, arrived, repeated = [] }: SinkReadEvent): boolean {
    const { justArrived, newestArrived, arrivalCount } = this.#work.deliveries;
    if (arrived.some((input) => input >= this.firstNewInput)) this.#currentSinks.add(sink);
    const isReplay =
      newestArrived < this.firstNewInput &&
      !this.#currentSinks.has(sink) &&
      this.#outputCount < Math.min(arrivalCount, this.#maxOutputCount);
    this.#outputCount = Math.max(this.#outputCount, arrivalCount);
    // One partition may be read again from its last commit while the others deliver new input. Each input counts once.
    const again = repeated.filter((each) => each < this.firstNewInput && !this.#repeated.has(each));
    for (const input of again) this.#repeated.add(input);
    return isReplay || again.length > 0 || justArrived.some((input) => input < this.firstNewInput);
  }

  #readLag(lag: GroupLagEvent): boolean {
    if (lag.startMs < this.#beginMs) return false;
    const { group, committed } = lag;
    const oldCommitted = lag.committed - this.#countNewCommits(lag);
    const known = this.#groups.get(group) ?? { first: lag, committed, oldCommitted };
    this.#groups.set(group, {
      first: known.first,
      committed: Math.max(known.committed, committed),
      oldCommitted: Math.max(known.oldCommitted, oldCommitted),
    });
    return known.oldCommitted < Math.min(oldCommitted, endOf(known.first));
  }

  /** Returns the number of offsets that a group has committed beyond the old input. */
  #countNewCommits({ offsets }: GroupLagEvent): number {
    let count = 0;
    for (const { topic, partition, offset } of offsets)
      if (topic === this.#work.inputTopic)
        count += Math.max(0, offset - (this.#firstNewOffsets.get(partition) ?? offset));
    return count;
  }
}

/** Returns the sum of a group's offsets once it has committed the records that were pending. */
function endOf({ committed, pending }: GroupLagEvent): number {
  return committed + pending;
}
