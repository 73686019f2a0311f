// Chooses the records that a ShareFetch acquires, by the rules of Kafka's SharePartition.acquire.
import { must } from "../../../base/assert.ts";
import { partitionPoint } from "../../../base/binary-search.ts";
import {
  isAcquirable,
  type Lock,
  type Offsets,
  type Range,
  type Ranges,
  setState,
  sizeOf,
} from "./ranges.ts";

/** The limits of one acquisition: those of the request, and those of its group. */
export interface AcquisitionLimits {
  readonly maxRecords: number;
  /** Whether `maxRecords` is exact (KIP-1206). Otherwise it is rounded up to a whole batch. */
  readonly isRecordLimit: boolean;
  /** The number of records after which new records form another batch. */
  readonly batchSize: number;
  readonly maxRecordLocks: number;
  readonly deliveryCountLimit: number;
}

/** A record batch of the log. */
export interface LogBatch extends Offsets {
  /** Whether the group does not see its records, because they are aborted or compacted away. */
  readonly isHidden: boolean;
}

/** The batches of the log from `offset` on. Offsets before the first batch do not exist. */
export interface LogContents {
  readonly offset: number;
  readonly batches: readonly LogBatch[];
}

export interface AcquiredRecords extends Offsets {
  readonly deliveryCount: number;
}

/** Returns the offsets that must be read from the log for an acquisition, or null if it would get none. */
export function offsetsToRead(ranges: Ranges, limits: AcquisitionLimits): Offsets | null {
  const acquirable = ranges.all.filter(isAcquirable);
  const { firstOffset } = must(acquirable[0], "the last range is unread");
  const capacity = capacityOf(ranges, firstOffset, limits);
  let leftCount = capacity.maxRecords;
  let lastOffset = -1;
  for (const range of acquirable) {
    if (leftCount <= 0) break;
    const isWhole = range.state.kind === "available" && !limits.isRecordLimit;
    lastOffset = isWhole ? range.batch.lastOffset : range.firstOffset + leftCount - 1;
    leftCount -= sizeOf(range);
  }
  if (lastOffset < 0) return null;
  return { firstOffset, lastOffset: Math.min(lastOffset, capacity.lastOffset) };
}

/** Acquires records among those that were read. It also archives the offsets that the group cannot get. */
export function acquire(
  ranges: Ranges,
  read: LogContents,
  limits: AcquisitionLimits,
  lock: Lock,
): AcquiredRecords[] {
  const first = read.batches[0];
  const last = read.batches.at(-1);
  if (first === undefined || last === undefined) return [];
  const capacity = capacityOf(ranges, read.offset, limits);
  const removed = { firstOffset: read.offset, lastOffset: first.firstOffset - 1 };
  for (const range of ranges.overlapping(removed).filter(isAcquirable)) {
    setState(ranges.isolate(range, removed), { kind: "archived" });
  }
  const acquisition = new Acquisition(ranges, read.batches, limits, lock);
  acquisition.run(capacity.maxRecords, {
    firstOffset: Math.max(first.firstOffset, ranges.startOffset),
    lastOffset: Math.min(last.lastOffset, capacity.lastOffset),
  });
  const acquired = acquisition.finish();
  ranges.advance();
  return acquired;
}

/**
 * Applies the limit on locks, which counts every offset between the start offset and the end offset.
 * At that limit, only offsets below the end offset can be acquired.
 */
function capacityOf(
  { startOffset, endOffset }: Ranges,
  offset: number,
  { maxRecords, maxRecordLocks }: AcquisitionLimits,
): { readonly maxRecords: number; readonly lastOffset: number } {
  const freeCount = maxRecordLocks - (endOffset - startOffset);
  return freeCount > 0
    ? { maxRecords: Math.min(maxRecords, freeCount), lastOffset: Infinity }
    : { maxRecords: Math.min(maxRecords, endOffset - offset), lastOffset: endOffset - 1 };
}

class Acquisition {
  readonly #ranges: Ranges;
  readonly #batches: readonly LogBatch[];
  readonly #limits: AcquisitionLimits;
  readonly #lock: Lock;
  /** The delivery count from which on a batch is delivered in ever smaller parts. */
  readonly #suspectCount: number;
  readonly #taken: Offsets[] = [];
  #count = 0;

  constructor(ranges: Ranges, batches: readonly LogBatch[], limits: AcquisitionLimits, lock: Lock) {
    this.#ranges = ranges;
    this.#batches = batches;
    this.#limits = limits;
    this.#lock = lock;
    this.#suspectCount = Math.max(2, Math.ceil(limits.deliveryCountLimit / 2));
  }

  run(maxRecords: number, within: Offsets): void {
    let offset = within.firstOffset;
    while (offset <= within.lastOffset && this.#count < maxRecords) {
      const { state, batch, lastOffset } = this.#ranges.rangeOf(offset);
      const step = {
        firstOffset: offset,
        lastOffset: Math.min(
          within.lastOffset,
          state.kind === "available" ? batch.lastOffset : lastOffset,
        ),
      };
      if (state.kind === "unread") this.#takeNew(step, maxRecords - this.#count);
      if (state.kind === "available" && !this.#takeAgain(step, maxRecords - this.#count)) return;
      offset = step.lastOffset + 1;
    }
  }

  /** Archives the hidden records among those taken, and returns the others. */
  finish(): AcquiredRecords[] {
    for (const hidden of this.#batches.filter(({ isHidden }) => isHidden)) {
      for (const range of this.#ranges.overlapping(hidden)) {
        if (range.state.kind !== "acquired" || range.state.lock !== this.#lock) continue;
        setState(this.#ranges.isolate(range, hidden), { kind: "archived" });
      }
    }
    const acquired: { firstOffset: number; lastOffset: number; deliveryCount: number }[] = [];
    let previous: Range | undefined;
    for (const range of this.#taken.flatMap((offsets) => this.#ranges.overlapping(offsets))) {
      if (range.state.kind !== "acquired") continue;
      const { firstOffset, lastOffset, deliveryCount } = range;
      const last = previous?.batch === range.batch ? acquired.at(-1) : undefined;
      if (last?.lastOffset === firstOffset - 1 && last.deliveryCount === deliveryCount) {
        last.lastOffset = lastOffset;
      } else acquired.push({ firstOffset, lastOffset, deliveryCount });
      previous = range;
    }
    return acquired;
  }

  /** Forms batches of unread records, which end where batches of the log end, and takes them. */
  #takeNew(within: Offsets, maxRecords: number): void {
    const { isRecordLimit, batchSize } = this.#limits;
    const wantedOffset = within.firstOffset + maxRecords - 1;
    const logBatches = this.#batches.slice(
      partitionPoint(this.#batches, ({ lastOffset }) => lastOffset < within.firstOffset),
      partitionPoint(this.#batches, ({ firstOffset }) => firstOffset <= wantedOffset),
    );
    const roundedOffset = Math.max(wantedOffset, logBatches.at(-1)?.lastOffset ?? -1);
    const lastOffset = Math.min(within.lastOffset, roundedOffset);
    let { firstOffset } = within;
    for (const next of isRecordLimit ? [] : logBatches) {
      if (next.firstOffset > lastOffset) break;
      if (next.firstOffset - firstOffset < Math.max(1, batchSize)) continue;
      this.#takeBatch({ firstOffset, lastOffset: next.firstOffset - 1 }, Infinity);
      firstOffset = next.firstOffset;
    }
    this.#takeBatch({ firstOffset, lastOffset }, isRecordLimit ? maxRecords : Infinity);
  }

  #takeBatch(batch: Offsets, maxRecords: number): void {
    const range = this.#ranges.isolate(this.#ranges.rangeOf(batch.firstOffset), batch);
    range.batch = batch;
    setState(range, { kind: "available" });
    this.#take(range, maxRecords);
  }

  /**
   * Takes the available records of one batch, and returns whether more may follow in this response.
   *
   * One invalid record can make a member fail at every delivery. So that it does not use up the
   * deliveries of its neighbors, a batch that has often come back gets a response of its own, is
   * halved at each further attempt, and is delivered record by record at the last one.
   */
  #takeAgain(within: Offsets, maxRecords: number): boolean {
    const { isRecordLimit, deliveryCountLimit } = this.#limits;
    const available = this.#ranges.overlapping(within).filter(isAcquirable);
    const suspect = available.find(({ deliveryCount }) => deliveryCount >= this.#suspectCount);
    if (suspect !== undefined && this.#count > 0) return false;
    const countBefore = this.#count;
    let limit = isRecordLimit ? maxRecords : Infinity;
    for (const range of available) {
      const takenCount = this.#count - countBefore;
      const isLast = deliveryCountLimit > 2 && range.deliveryCount === deliveryCountLimit - 1;
      if (takenCount >= limit || (isLast && takenCount > 0)) break;
      if (range === suspect) limit = Math.min(limit, this.#partSizeOf(range, takenCount));
      if (isLast) limit = 1;
      this.#take(this.#ranges.isolate(range, within), limit - takenCount);
    }
    return suspect === undefined;
  }

  /** The max records to deliver from a suspect batch. Like Kafka, sets no limit if earlier records reach it. */
  #partSizeOf({ batch, deliveryCount }: Range, takenCount: number): number {
    const halvings = deliveryCount - this.#suspectCount + 1;
    const size = Math.max(1, Math.floor(sizeOf(batch) / 2 ** halvings));
    return size > takenCount ? size : Infinity;
  }

  #take(range: Range, maxRecords: number): void {
    const { firstOffset } = range;
    const lastOffset = Math.min(range.lastOffset, firstOffset + maxRecords - 1);
    const taken = this.#ranges.isolate(range, { firstOffset, lastOffset });
    setState(taken, { kind: "acquired", lock: this.#lock });
    taken.deliveryCount += 1;
    this.#taken.push({ firstOffset, lastOffset });
    this.#count += sizeOf(taken);
  }
}
