// The waits leave out some accepted input, such as probes. That excuses none of it: the ledger must show why it is absent.
import type { Arrivals } from "./arrivals.ts";
import { getOrCreate } from "./collections.ts";
import { commitPast, firstPositionOf, type GroupProgress } from "./consumers.ts";
import type { Evidence } from "./evidence.ts";
import type { Copy } from "./histories.ts";
import { journeysOf } from "./journeys.ts";
import type { LogIndex } from "./log-index.ts";

/**
 * Why an accepted input is absent, if it is not known to be missing. The first four are terms of `AuditTotals.absent`. The
 * others are undecided: the input may wait behind an invalid one, or may have been sent before the application read its feed.
 */
export type Absence = "pending" | "unchecked" | "beforeStart" | "removed" | "held-up" | "unread";

/** Explains the absence of accepted inputs that no wait has required. An input that the result lacks is missing. */
export function explainAbsences(
  evidence: Evidence,
  arrivals: Pick<Arrivals, "deliveries" | "statusOf" | "beginPass">,
  inputs: readonly number[],
): Map<number, Absence> {
  const [positions, absences] = [new Positions(evidence), new Map<number, Absence>()];
  const { deliveries } = arrivals;
  const explain = (input: number, copies: readonly Copy[]): Absence | undefined => {
    const { reason } = arrivals.statusOf(input);
    if (reason === "removed") return "removed";
    if (reason === "probe") {
      if (copies.some((copy) => positions.isBeforeStart(copy))) return "beforeStart";
      // A deleted topic no longer shows where its consumer began.
      if (copies.length === 0 && deliveries.removed.has(input)) return "removed";
      return deliveries.feedsLines ? "unread" : undefined;
    }
    if (copies.some((copy) => positions.isPending(copy))) return "pending";
    if (reason !== "after-last-wait") return "held-up";
    return deliveries.isOvertaken(input) ? undefined : "unchecked";
  };
  for (const [input, { copies }] of journeysOf(evidence, arrivals, inputs)) {
    const absence = explain(input, copies);
    if (absence !== undefined) absences.set(input, absence);
  }
  return absences;
}

/** Where the consumers have begun and ended in each partition, according to the ledger. */
class Positions {
  readonly #evidence: Evidence;
  readonly #progress = new Map<LogIndex, GroupProgress[]>();
  readonly #groups = new Map<string, Set<string>>();
  readonly #starts = new Map<LogIndex, number>();

  constructor(evidence: Evidence) {
    this.#evidence = evidence;
  }

  /**
   * Whether a group commits the record's topic, and has not passed the record. A consumer that never commits proves
   * nothing: it may have saved a later position elsewhere.
   */
  isPending({ log, offset }: Copy): boolean {
    const passed = this.#progressOn(log).filter((each) => commitPast(each, offset) !== undefined);
    return log.slotAt(offset) === "committed" && passed.length < this.#groupsOf(log).size;
  }

  /** Whether the record is below the first offset that a new consumer has asked for. */
  isBeforeStart({ log, offset }: Copy): boolean {
    const start = getOrCreate(this.#starts, log, () =>
      Math.max(
        this.#evidence.consumers.firstOffsetOf(log),
        ...this.#progressOn(log).map((progress) => startOf(progress)),
      ),
    );
    return offset < start;
  }

  #progressOn(log: LogIndex): GroupProgress[] {
    const { consumers, transactions } = this.#evidence;
    return getOrCreate(this.#progress, log, () => consumers.progressOn(log, transactions));
  }

  #groupsOf({ topicId }: LogIndex): Set<string> {
    return getOrCreate(this.#groups, topicId, () => {
      const logs = this.#evidence.logs.all.filter((log) => log.topicId === topicId);
      return new Set(logs.flatMap((log) => this.#progressOn(log).map(({ group }) => group)));
    });
  }
}

/**
 * Returns the highest offset at which a group can have begun by its own request. If it shares a client id, the fetches may
 * be another group's, and its first commit comes after the records that it has read, so only an end offset shows that.
 */
function startOf(progress: GroupProgress): number {
  const position = firstPositionOf(progress);
  if (!progress.hasSharedReaders) return position;
  return progress.readers
    .flatMap(({ latestLookups }) => [...latestLookups.keys()])
    .reduce((start, offset) => (offset <= position ? Math.max(start, offset) : start), 0);
}
