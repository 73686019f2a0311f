import { must } from "../../base/assert.ts";
import {
  isCommittedRead,
  isDataEntry,
  type Entry,
  type IndexedHistory,
  type OtherEntry,
} from "./indexed-history.ts";
import type { DataEntry } from "./key-log.ts";
import type { Lag, Report } from "./report.ts";
import { Series } from "./series.ts";

/**
 * For each key, the times at which its highest known offset increased. Offsets and times both
 * ascend.
 */
type KnownOffsets = Map<string, { readonly offset: number; readonly atMs: number }[]>;

/**
 * The last offset that a consumer polled, and the time since which a later record is known to
 * exist.
 */
interface Position {
  readonly offset: number;
  readonly sinceMs: number;
}

/** The position before the first record. */
const NO_OFFSET = -1;

/**
 * Computes Jepsen's realtime-lag: at the start of each poll, how long the consumer's first unread
 * record had been in the log. An assigned key counts from its first record; a subscribed key counts
 * once the consumer has polled a record of it.
 */
export function lagsOf(history: IndexedHistory): Pick<Report, "lags" | "worstLag" | "lagOverTime"> {
  const known = knownByKey(history);
  const consumers = new Map<string, Consumer>();
  const series = new Series();
  for (const entry of history.entries) {
    const { process, endedMs } = entry.operation;
    const consumer = consumers.get(process) ?? new Consumer(process, known);
    consumers.set(process, consumer);
    const lagMs = consumer.apply(entry);
    if (lagMs !== null) series.add(endedMs, lagMs);
  }
  const lags = [...consumers.values()].flatMap((consumer) => [...consumer.worst.values()]);
  const worstLag = lags.reduce<Lag | null>(
    (max, lag) => (max === null || lag.lagMs > max.lagMs ? lag : max),
    null,
  );
  return { lags, worstLag, lagOverTime: series.points() };
}

class Consumer {
  /** The consumer's max lag for each key. */
  readonly worst = new Map<string, Lag>();
  readonly #process: string;
  readonly #known: KnownOffsets;
  readonly #positions = new Map<string, Position>();

  constructor(process: string, known: KnownOffsets) {
    this.#process = process;
    this.#known = known;
  }

  /**
   * Applies an operation. Returns the max lag over the consumer's keys, or null if the operation
   * gives no measurement.
   */
  apply(entry: Entry): number | null {
    if (isDataEntry(entry)) return this.#onData(entry);
    this.#onAssignment(entry);
    return null;
  }

  #onData({ operation, steps }: DataEntry): number | null {
    if (operation.kind === "send") return null;
    for (const key of operation.rebalancedKeys ?? []) this.#positions.delete(key);
    if (operation.outcome !== "ok") return null;
    for (const step of steps) {
      if (step.kind !== "poll") continue;
      this.#advance(step.log.key, highest(step.observations));
    }
    return this.#measure(operation.startedMs);
  }

  #advance(key: string, offset: number): void {
    const before = this.#positions.get(key)?.offset ?? NO_OFFSET;
    if (offset > before) this.#positions.set(key, this.#position(key, offset));
  }

  #measure(atMs: number): number | null {
    let maxLagMs: number | null = null;
    for (const [key, { sinceMs }] of this.#positions) {
      const lagMs = Math.max(0, atMs - sinceMs);
      maxLagMs = Math.max(maxLagMs ?? 0, lagMs);
      if (lagMs > (this.worst.get(key)?.lagMs ?? 0)) {
        this.worst.set(key, { process: this.#process, key, atMs, lagMs });
      }
    }
    return maxLagMs;
  }

  #onAssignment({ operation }: OtherEntry): void {
    if (operation.outcome === "fail" && operation.kind !== "crash") return;
    const before = new Map(this.#positions);
    this.#positions.clear();
    if (operation.kind !== "assign" || operation.outcome !== "ok" || operation.seeks === true)
      return;
    for (const key of operation.keys) {
      this.#positions.set(key, before.get(key) ?? this.#position(key, NO_OFFSET));
    }
  }

  #position(key: string, offset: number): Position {
    const known = this.#known.get(key) ?? [];
    let low = 0;
    let high = known.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (must(known[middle], "the index is in bounds").offset <= offset) low = middle + 1;
      else high = middle;
    }
    return { offset, sinceMs: known[low]?.atMs ?? Infinity };
  }
}

function knownByKey({ dataEntries }: IndexedHistory): KnownOffsets {
  const known: KnownOffsets = new Map();
  for (const entry of dataEntries) {
    const { outcome, endedMs } = entry.operation;
    const isCommitted = isCommittedRead(entry);
    for (const step of entry.steps) {
      const isSend = step.kind === "send";
      if (isSend ? outcome !== "ok" : !isCommitted) continue;
      const { key } = isSend ? step.version.log : step.log;
      const offset = isSend ? (step.offset ?? NO_OFFSET) : highest(step.observations);
      const ofKey = known.get(key) ?? [];
      known.set(key, ofKey);
      if (offset > (ofKey.at(-1)?.offset ?? NO_OFFSET)) ofKey.push({ offset, atMs: endedMs });
    }
  }
  return known;
}

function highest(observations: readonly { readonly offset: number }[]): number {
  return observations.reduce((max, { offset }) => Math.max(max, offset), NO_OFFSET);
}
