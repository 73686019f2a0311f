import type { RunOptions } from "../options.ts";
import type { GroupLag, LiveState } from "./monitor.ts";
import { type ProcessTraffic, UNKNOWN_PROCESS } from "../../checks/traffic.ts";

/** Beyond this many arrivals for each accepted id, more duplicates are a loop and not progress. */
const MAX_ARRIVALS_PER_ID = 10;

/** The state of the application when the cluster had become healthy again. */
export interface Mark {
  readonly timeMs: number;
  readonly delivery: LiveState["delivery"];
  /** The first measurement of each group that began after the mark. */
  readonly lags: Map<string, GroupLag>;
}

/** Compares the live state of the application with an earlier one. It never waits. */
export class ApplicationProgress {
  readonly #state: LiveState;
  readonly #options: Pick<RunOptions, "feed" | "expect">;

  constructor(state: LiveState, options: Pick<RunOptions, "feed" | "expect">) {
    this.#state = state;
    this.#options = options;
  }

  get hasSink(): boolean {
    return (this.#options.expect ?? []).length > 0;
  }

  /** With a feed and a sink, the ids show all progress. Otherwise the requests must show some of it. */
  get isFed(): boolean {
    return this.hasSink && this.#options.feed !== undefined;
  }

  get usefulArrivals(): number {
    const { accepted, arrivals } = this.#state.delivery;
    return Math.min(arrivals, MAX_ARRIVALS_PER_ID * accepted);
  }

  hasResumed(mark: Mark): boolean {
    const { accepted, arrived, arrivals } = this.#state.delivery;
    const hasNewArrival = arrivals > mark.delivery.arrivals;
    if (this.isFed) {
      // A gateway that rejects all input leaves nothing pending, so a late arrival would let it pass.
      const isGateway = /^https?:/.test(this.#options.feed ?? "");
      return hasNewArrival && (!isGateway || accepted > mark.delivery.accepted);
    }
    if (this.hasSink && !hasNewArrival && arrived < accepted) return false;
    return this.#haveConsumersResumed(mark) && this.silentWriters(mark).length === 0;
  }

  /**
   * Output from a consumer's buffer does not show that it has reconnected to the brokers. A Fetch does, and
   * so does a commit: a slow consumer may not fetch for a long time.
   */
  #haveConsumersResumed(mark: Mark): boolean {
    const { traffic, lags } = this.#state;
    const consumers = [...traffic.processes.values()].filter(({ fetches }) => fetches.isSteady);
    return (
      consumers.length === 0 ||
      consumers.some(({ fetches }) => fetches.lastMs >= mark.timeMs) ||
      [...mark.lags].some(([name, { committed }]) => (lags.get(name)?.committed ?? 0) > committed)
    );
  }

  /** The processes that wrote steadily or whose last write failed, and that have not written since. */
  silentWriters({ timeMs }: Mark): ProcessTraffic[] {
    return [...this.#state.traffic.processes.values()].filter(
      (process) =>
        process.name !== UNKNOWN_PROCESS &&
        process.writes.lastMs < timeMs &&
        // A pipeline without input has nothing to write.
        (hasFailedWrite(process) || (process.writes.isSteady && process.fetches.count === 0)),
    );
  }

  isComplete({ delivery: { accepted } }: Mark): boolean {
    return !this.hasSink || this.#state.delivery.firstPendingIndex >= accepted;
  }

  /**
   * The groups that have not committed everything that there was at the mark. Later records do not count,
   * because a group that also reads the application's own traffic is always a little behind.
   */
  laggingGroups({ lags }: Mark): [name: string, lag: GroupLag][] {
    return [...this.#state.lags].filter(([name, { pending, committed }]) => {
      const before = lags.get(name);
      return before === undefined || (pending > 0 && committed < before.committed + before.pending);
    });
  }

  /** The groups with records that the application should have read by now. With a feed, these are all records. */
  groupsWithBacklog(mark: Mark): [name: string, lag: GroupLag][] {
    const groups =
      this.#options.feed === undefined ? this.laggingGroups(mark) : [...this.#state.lags];
    return groups.filter(([, { pending }]) => pending > 0);
  }

  /** Returns a text that changes whenever the application gets closer to being drained. */
  fingerprint(mark: Mark): string {
    const { firstPendingIndex, lastArrivedIndex } = this.#state.delivery;
    const commits = this.laggingGroups(mark).map(([, { committed }]) => committed);
    // Ids that the application has accepted after the mark say nothing about the older ones.
    const ids = this.isFed
      ? [this.usefulArrivals]
      : [firstPendingIndex, lastArrivedIndex].map((index) =>
          Math.min(index, mark.delivery.accepted),
        );
    return [...ids, ...commits].join();
  }
}

export function hasFailedWrite({ lastWrite, writes }: ProcessTraffic): boolean {
  return lastWrite !== null && lastWrite.timestampMs > writes.lastMs;
}
