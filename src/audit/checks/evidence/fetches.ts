import type { FetchEvent, LedgerEvent } from "../../../intercept/ledger/events.ts";
import type { OffsetRange } from "../results/types.ts";
import { hasVanished } from "./consumers.ts";
import type { LogIndex, LogIndexes } from "./log-index.ts";
import { RangeIndex } from "./range-index.ts";

/** The offsets that one response has delivered from one partition. */
export interface Fetch extends OffsetRange {
  readonly timeMs: number;
  readonly clientId: string;
  /** Set for a share consumer. */
  readonly memberId: string | undefined;
}

/** When each record was fetched. It takes a pass over the ledger. */
export class Fetches {
  readonly #byLog = new Map<LogIndex | undefined, RangeIndex<Fetch>>();

  constructor(events: Iterable<LedgerEvent>, logs: LogIndexes) {
    for (const event of events) if (event.kind === "fetch") this.#readFetch(event, logs);
  }

  /** Returns the fetches of a record, oldest first. */
  of(log: LogIndex, offset: number): Fetch[] {
    return (this.#byLog.get(log)?.at(offset) ?? []).sort((a, b) => a.timeMs - b.timeMs);
  }

  #readFetch({ partitions, timeMs, clientId, share }: FetchEvent, logs: LogIndexes): void {
    for (const fetched of partitions) {
      const log = logs.of(fetched);
      const first = fetched.fetchOffset;
      // The fetch of a truncated record is no fetch of the one that has taken its offset.
      const last =
        fetched.batches.findLast((each) => !(log && hasVanished(log, each)))?.lastOffset ?? -1;
      const fetch = { first, last, timeMs, clientId, memberId: share?.memberId };
      this.#byLog.getOrInsertComputed(log, () => new RangeIndex()).add(fetch);
    }
  }
}
