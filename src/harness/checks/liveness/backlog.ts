import type { GroupLagEvent, RunEvent } from "../../timeline/run-events.ts";
import type { Work } from "./work.ts";

/** The work that the application had when a wait began. Input is old or new by that time. */
export class Backlog {
  /** The input after the last one that was sent before the wait began. */
  firstNewInput: number;
  readonly #work: Work;
  readonly #beginMs: number;
  /** For each group, its first measurement in the wait, and the max sum of its offsets since. */
  readonly #groups = new Map<string, { readonly first: GroupLagEvent; committed: number }>();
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
    if (event.kind === "sink-read") return this.#readOutputs();
    // A crash loop writes the same outputs after each start.
    if (event.kind === "process-exit" && event.ownCode !== undefined) this.#maxOutputCount = 0;
    // The application may have processed an input long before its acknowledgement.
    const isOld = event.kind === "input" && event.timeMs - (event.latencyMs ?? 0) < this.#beginMs;
    if (isOld) this.firstNewInput = this.#work.inputCount;
    return isOld;
  }

  #readOutputs(): boolean {
    const { justArrived, newestArrived, arrivalCount } = this.#work.deliveries;
    // Once new input comes through, the healthy partitions must not prolong the wait for a stuck one.
    const isReplay =
      newestArrived < this.firstNewInput &&
      this.#outputCount < Math.min(arrivalCount, this.#maxOutputCount);
    this.#outputCount = Math.max(this.#outputCount, arrivalCount);
    return isReplay || justArrived.some((input) => input < this.firstNewInput);
  }

  #readLag(lag: GroupLagEvent): boolean {
    if (lag.startMs < this.#beginMs) return false;
    const { first = lag, committed = lag.committed } = this.#groups.get(lag.group) ?? {};
    this.#groups.set(lag.group, { first, committed: Math.max(committed, lag.committed) });
    return committed < Math.min(lag.committed, endOf(first));
  }
}

/** Returns the sum of a group's offsets once it has committed the records that were pending. */
function endOf({ committed, pending }: GroupLagEvent): number {
  return committed + pending;
}
