import type {
  GroupLagEvent,
  InputEvent,
  RunEvent,
  SinkReadEvent,
} from "../../timeline/run-events.ts";
import type { Work } from "./work.ts";

interface GroupProgress {
  /** The first measurement in the wait. */
  readonly first: GroupLagEvent;
  /** The max sum of the group's offsets since, and the same without its commits of new input. */
  readonly committed: number;
  readonly oldCommitted: number;
}

/**
 * The work that the application had when a wait began. Input is old or new by that time. Work on new input is no progress
 * here, or the healthy partitions and sinks would prolong the wait for a stuck one.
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
  #outputCount: number;
  /** The outputs up to this count may be a replay of old input. Further ones are a loop. */
  #maxOutputCount: number;

  constructor(work: Work, beginMs: number) {
    this.#work = work;
    this.#beginMs = beginMs;
    this.firstNewInput = work.inputCount;
    this.#outputCount = work.deliveries.arrivalCount;
    this.#maxOutputCount = 2 * this.#outputCount;
  }

  /**
   * The groups that have not committed all of it. Later records do not count, because a group that also reads the
   * application's own traffic is always a little behind.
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

  /** Returns whether the event is about this work: some of it is accepted, delivered, replayed or committed. */
  read(event: RunEvent): boolean {
    if (event.kind === "group-lag") return this.#readLag(event);
    if (event.kind === "sink-read") return this.#readOutputs(event);
    // A crash loop writes the same outputs after each start.
    if (event.kind === "process-exit" && event.ownCode !== undefined) this.#maxOutputCount = 0;
    return event.kind === "input" && this.#readInput(event, event.timeMs);
  }

  #readInput({ partition, offset, latencyMs = 0 }: InputEvent, timeMs: number): boolean {
    // The application may have processed an input long before its acknowledgement.
    const isOld = timeMs - latencyMs < this.#beginMs;
    if (isOld) {
      this.firstNewInput = this.#work.inputCount;
      this.#firstNewOffsets.clear();
      this.#currentSinks.clear();
    } else if (offset !== undefined && !this.#firstNewOffsets.has(partition))
      this.#firstNewOffsets.set(partition, offset);
    return isOld;
  }

  #readOutputs({ sink, arrived }: SinkReadEvent): boolean {
    const { justArrived, newestArrived, arrivalCount } = this.#work.deliveries;
    if (arrived.some((input) => input >= this.firstNewInput)) this.#currentSinks.add(sink);
    const isReplay =
      newestArrived < this.firstNewInput &&
      !this.#currentSinks.has(sink) &&
      this.#outputCount < Math.min(arrivalCount, this.#maxOutputCount);
    this.#outputCount = Math.max(this.#outputCount, arrivalCount);
    return isReplay || justArrived.some((input) => input < this.firstNewInput);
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
