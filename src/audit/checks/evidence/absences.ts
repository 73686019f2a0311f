// The waits do not require some accepted input, such as probes. If such an input is absent, the ledger must show why, or it
// is missing.
import type { Deliveries } from "../inputs/deliveries.ts";
import type { SinkOutputs } from "../inputs/outputs.ts";
import type { InputStatus } from "../inputs/status.ts";
import type { OffsetRange } from "../results/types.ts";
import { passOf, firstPositionOf, type GroupProgress } from "./consumers.ts";
import type { Evidence } from "./evidence.ts";
import type { Copy } from "./histories.ts";
import { type IdSearch, idHistoriesOf } from "./id-histories.ts";
import type { LogIndex } from "./log-index.ts";
import { isGivenUp } from "./share-records.ts";

/**
 * The reason why an accepted input is absent without counting as missing. The first four allow a pass (see ../README.md).
 * The others leave the input undecided: `held-up` input may be waiting behind an invalid or unusual one, and an `unread`
 * line may have been fed before the application began to read.
 */
export type Absence = "pending" | "unchecked" | "beforeStart" | "removed" | "held-up" | "unread";

const NO_OFFSETS: OffsetRange = { first: Infinity, last: -1 };

/** The part of `Arrivals` that is known before the absences are. */
interface Outputs extends IdSearch {
  readonly deliveries: Deliveries;
  statusOf(input: number): InputStatus;
  sinksLacking(input: number): readonly SinkOutputs[];
}

/**
 * Returns the reason why each of `inputs` may be absent from the sinks. They are accepted inputs that the run did not have
 * to wait for, such as probes. An input without a valid reason gets no entry, and the caller then treats it as required.
 */
export function explainAbsences(
  evidence: Evidence,
  arrivals: Outputs,
  inputs: readonly number[],
): Map<number, Absence> {
  const positions = new Positions(evidence);
  const absences = new Map<number, Absence>();
  const { deliveries } = arrivals;
  const arrived = new ArrivedOffsets(evidence, arrivals);
  const explainProbe = (input: number, copies: readonly Copy[]): Absence | undefined => {
    // A probe is excused if a consumer started after it. That must be the consumer that feeds this sink, so its start
    // offset must not lie beyond the first record that has reached the sink.
    const isSkippedFor = (sink: SinkOutputs): boolean =>
      copies.some(({ log, offset }) =>
        positions.startsOf(log).some((at) => offset < at && at <= arrived.in(sink, log).first),
      );
    if (arrivals.sinksLacking(input).every(isSkippedFor)) return "beforeStart";
    // A step has deleted the topic, so the consumer's start offset can no longer be checked.
    if (copies.length === 0 && deliveries.removed.has(input)) return "removed";
    return deliveries.feedsLines ? "unread" : undefined;
  };
  const explain = (input: number, copies: readonly Copy[]): Absence | undefined => {
    const { reason } = arrivals.statusOf(input);
    if (reason === "removed") return "removed";
    if (reason === "probe") return explainProbe(input, copies);
    const isOvertaken = ({ log, offset }: Copy): boolean =>
      arrivals.sinksLacking(input).some((sink) => offset < arrived.in(sink, log).last);
    const pending = copies.filter((copy) => positions.isPending(copy));
    if (reason !== "tail") {
      // One group's lag does not prove that the record is safe if another group has committed past it and delivered later
      // ones.
      const mayBeDropped = (copy: Copy): boolean => positions.isPassed(copy) && isOvertaken(copy);
      return pending.every(mayBeDropped) ? "held-up" : "pending";
    }
    if (pending.length > 0) return "pending";
    // A line from stdin or a socket cannot be read again, so the application had to flush it when it was stopped.
    if (deliveries.isPiped) return undefined;
    // A record that was rejected, or dropped at the limit of deliveries, waits in no open batch.
    if (copies.some((copy) => positions.isGivenUp(copy))) return undefined;
    // An overtaken input is missing only if it was overtaken in every topic that has it. After a repartition, it may wait
    // in an open window of one partition while later input arrives through another.
    return deliveries.isOvertaken(input) && copies.every(isOvertaken) ? undefined : "unchecked";
  };
  for (const [input, { copies }] of idHistoriesOf(evidence, arrivals, inputs)) {
    const absence = explain(input, copies);
    if (absence !== undefined) absences.set(input, absence);
  }
  return absences;
}

/** Returns the `unchecked` inputs that a group has committed past, so that it would not read them after a restart. */
export function findCommittedUnchecked(
  evidence: Evidence,
  arrivals: IdSearch & { readonly absences: ReadonlyMap<number, Absence> },
): number[] {
  const positions = new Positions(evidence);
  const { absences } = arrivals;
  const unchecked = [...absences.keys()].filter((input) => absences.get(input) === "unchecked");
  return [...idHistoriesOf(evidence, arrivals, unchecked)].flatMap(([input, { copies }]) =>
    copies.some((copy) => positions.isPassed(copy)) ? input : [],
  );
}

/** For each sink and partition, the lowest and highest offset of the inputs that have reached that sink. */
class ArrivedOffsets {
  readonly #evidence: Evidence;
  readonly #arrivals: Outputs;
  readonly #ranges = new Map<SinkOutputs, Map<LogIndex, OffsetRange>>();

  constructor(evidence: Evidence, arrivals: Outputs) {
    this.#evidence = evidence;
    this.#arrivals = arrivals;
  }

  /** Returns the range for one sink and partition. The first call for a sink costs a pass over the ledger. */
  in(sink: SinkOutputs, log: LogIndex): OffsetRange {
    return this.#ranges.getOrInsertComputed(sink, () => this.#read(sink)).get(log) ?? NO_OFFSETS;
  }

  #read(sink: SinkOutputs): Map<LogIndex, OffsetRange> {
    const ranges = new Map<LogIndex, OffsetRange>();
    const inputs = [...this.#arrivals.deliveries.ids.keys()].filter(
      (input) => sink.seenCount(input) >= sink.requiredCount,
    );
    for (const [, { copies }] of idHistoriesOf(this.#evidence, this.#arrivals, inputs)) {
      for (const { log, offset } of copies) {
        // Skip an input that has several records in this topic, because it is unknown which of them the consumer read.
        if (copies.filter((each) => each.log.topicId === log.topicId).length > 1) continue;
        const { first, last } = ranges.get(log) ?? NO_OFFSETS;
        ranges.set(log, { first: Math.min(first, offset), last: Math.max(last, offset) });
      }
    }
    return ranges;
  }
}

/** The consumers' start offsets and committed offsets in each partition, according to the ledger. */
class Positions {
  readonly #evidence: Evidence;
  readonly #progress = new Map<LogIndex, GroupProgress[]>();
  readonly #groups = new Map<string, Set<string>>();
  readonly #starts = new Map<LogIndex, number[]>();

  constructor(evidence: Evidence) {
    this.#evidence = evidence;
  }

  /**
   * Whether a consumer group would still read this record after a restart: it has committed offsets for the topic, but none
   * past the record. A consumer that never commits does not count, because it may have saved a later position elsewhere.
   */
  isPending({ log, offset }: Copy): boolean {
    const passed = this.#progressOn(log).filter((each) => passOf(each, offset) !== undefined);
    return log.slotAt(offset) === "committed" && passed.length < this.#groupsOf(log).size;
  }

  /** Whether any group has committed past the record. */
  isPassed({ log, offset }: Copy): boolean {
    return this.#progressOn(log).some((each) => passOf(each, offset) !== undefined);
  }

  /** Whether only share groups read the record, and each has given it up. */
  isGivenUp({ log, offset }: Copy): boolean {
    const outcomes = this.#progressOn(log).map((each) => passOf(each, offset)?.outcome);
    return outcomes.length > 0 && outcomes.every(isGivenUp);
  }

  /** Returns the offsets at which the consumers of a partition may have started to read. */
  startsOf(log: LogIndex): number[] {
    return this.#starts.getOrInsertComputed(log, () => [
      this.#evidence.consumers.firstOffsetOf(log),
      ...this.#progressOn(log).flatMap((progress) => startsOf(progress)),
    ]);
  }

  #progressOn(log: LogIndex): GroupProgress[] {
    const { consumers, transactions } = this.#evidence;
    return this.#progress.getOrInsertComputed(log, () => consumers.progressOn(log, transactions));
  }

  #groupsOf({ topicId }: LogIndex): Set<string> {
    return this.#groups.getOrInsertComputed(topicId, () => {
      const logs = this.#evidence.logs.all.filter((log) => log.topicId === topicId);
      return new Set(logs.flatMap((log) => this.#progressOn(log).map(({ group }) => group)));
    });
  }
}

/**
 * Returns the offsets at which a group may have started to read. If it shares a client id with another group, its fetches
 * cannot be identified. The candidates are then the log end offsets that the client looked up, up to the group's lowest
 * commit.
 */
function startsOf(progress: GroupProgress): number[] {
  const position = firstPositionOf(progress);
  if (!progress.hasSharedReaders) return [position];
  return progress.readers
    .flatMap(({ latestLookups }) => [...latestLookups.keys()])
    .filter((offset) => offset <= position);
}
