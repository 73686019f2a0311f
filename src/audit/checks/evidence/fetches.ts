import type { FetchEvent, LedgerEvent } from "../../../intercept/ledger/events.ts";
import type { OffsetRange } from "../results/types.ts";
import { hasVanished } from "./consumers.ts";
import type { LogIndex, LogIndexes } from "./log-index.ts";

/** The offsets that one response has delivered from one partition. */
export interface Fetch extends OffsetRange {
  readonly timeMs: number;
  readonly clientId: string;
}

const OFFSETS_PER_BUCKET = 64;

/** When each record was fetched. It takes a pass over the ledger. */
export class Fetches {
  /** An index of each log's fetches by offset range. A fetch is listed in every bucket that it overlaps. */
  readonly #buckets = new Map<LogIndex | undefined, Fetch[][]>();

  constructor(events: Iterable<LedgerEvent>, logs: LogIndexes) {
    for (const event of events) if (event.kind === "fetch") this.#readFetch(event, logs);
  }

  /** Returns the fetches of a record, oldest first. */
  of(log: LogIndex, offset: number): Fetch[] {
    return (this.#buckets.get(log)?.[bucketOf(offset)] ?? [])
      .filter(({ first, last }) => first <= offset && offset <= last)
      .sort((a, b) => a.timeMs - b.timeMs);
  }

  #readFetch({ partitions, timeMs, clientId }: FetchEvent, logs: LogIndexes): void {
    for (const fetched of partitions) {
      const log = logs.of(fetched);
      const first = fetched.fetchOffset;
      // The fetch of a truncated record is no fetch of the one that has taken its offset.
      const last =
        fetched.batches.findLast((each) => !(log && hasVanished(log, each)))?.lastOffset ?? -1;
      const fetch = { first, last, timeMs, clientId };
      const buckets = this.#buckets.getOrInsertComputed(log, () => []);
      for (let index = bucketOf(first); index <= bucketOf(last); index += 1)
        (buckets[index] ??= []).push(fetch);
    }
  }
}

function bucketOf(offset: number): number {
  return Math.floor(offset / OFFSETS_PER_BUCKET);
}
