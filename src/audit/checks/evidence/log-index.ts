import { partitionPoint } from "../../../base/binary-search.ts";
import {
  batchBaseOffset,
  batchLastOffset,
  batchLeaderEpoch,
  batchProducerId,
  isControl,
} from "../../../protocol/records/batch.ts";
import type {
  AuditSource,
  FinalBatch,
  FinalLog,
  OpenTransaction,
} from "../../../timeline/source.ts";
import { traitsOf } from "../../../timeline/target-traits.ts";
import type { Deliveries } from "../inputs/deliveries.ts";
import { identifyRecords } from "./identity.ts";
import { OffsetSet } from "./offset-set.ts";
import type { OffsetRange } from "../results/types.ts";

/** The content of a final log at an offset. A non-transactional record counts as `committed`. */
export type Slot = (typeof SLOTS)[number];
const SLOTS = ["absent", "committed", "aborted", "open", "marker"] as const;

/** The final logs of all partitions. */
export class LogIndexes {
  readonly all: readonly LogIndex[];
  readonly #byTopicId = new Map<string | null, LogIndex[]>();

  constructor(source: AuditSource) {
    const compacted = source.topics.filter(({ configs }) => configs.some((c) => c.isCompacted));
    const compactedIds = new Set(compacted.map(({ topicId }) => topicId));
    // Behind a proxy the configs may be unknown or stale, but only compaction leaves gaps in a log.
    const otherwise = traitsOf(source.target).isProxied ? "if-gaps" : "never";
    this.all = source.finalLogs.map(
      (log) => new LogIndex(log, compactedIds.has(log.topicId) ? "configured" : otherwise),
    );
    for (const log of this.all)
      this.#byTopicId.getOrInsertComputed(log.topicId, () => [])[log.partition] = log;
  }

  /** Returns the log of a partition, or undefined if its topic was deleted or it could not be read. */
  of(ref: { readonly topicId: string | null; readonly partition: number }): LogIndex | undefined {
    return this.#byTopicId.get(ref.topicId)?.[ref.partition];
  }

  /** Returns the log to which the feed has sent an input, or null if there is none. */
  ofInput({ source, partitions }: Deliveries, input: number): LogIndex | null {
    const isOwn = ({ topic, partition }: LogIndex): boolean =>
      topic === source?.topic && partition === partitions[input];
    return this.all.find(isOwn) ?? null;
  }
}

/** The final log of one partition without its payloads, in nine bytes for each offset. */
export class LogIndex {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  /** The log start offset. */
  readonly startOffset: number;
  readonly endOffset: number;
  /** Whether the topic has ever been compacted, so that its log may have gaps. */
  readonly isCompacted: boolean;
  /** The identity of the record at `startOffset + index`, or 0 where there is none. */
  readonly identities: Float64Array;
  readonly openTransactions: readonly OpenTransaction[];
  /** The offsets whose slots are `committed`, although the abort of their transaction was acknowledged. */
  readonly readableAborts = new OffsetSet();
  readonly #openRecords = new Map<number, OffsetSet>();
  readonly #slots: Uint8Array;
  readonly #epochs: { readonly first: number; last: number; readonly leaderEpoch: number }[] = [];
  readonly #log: FinalLog;
  #recordCount = 0;
  #deletedEndOffset = 0;

  constructor(log: FinalLog, compaction: "configured" | "if-gaps" | "never") {
    this.topic = log.topic;
    this.topicId = log.topicId;
    this.partition = log.partition;
    this.startOffset = log.logStartOffset;
    this.endOffset = log.endOffset;
    this.openTransactions = log.openTransactions;
    this.#log = log;
    const length = Math.max(0, log.endOffset - this.startOffset);
    this.identities = new Float64Array(length);
    this.#slots = new Uint8Array(length);
    for (const batch of log.batches()) this.#add(batch);
    this.isCompacted = compaction === "configured" || (compaction === "if-gaps" && this.hasGaps());
  }

  /** Whether the marker of another producer lies between a record and the end of its transaction. It reads the log again. */
  hasOtherMarkerWithin(offset: number): boolean {
    let producerId: number | undefined;
    for (const { batch } of this.#log.batches()) {
      if (batchLastOffset(batch) < offset) continue;
      producerId ??= batchProducerId(batch);
      if (isControl(batch)) return batchProducerId(batch) !== producerId;
    }
    return false;
  }

  recordCount(): number {
    return this.#recordCount;
  }

  /**
   * Notes that DeleteRecords or retention has deleted the records below `offset`. The final log may still start lower, if
   * its leader had not applied the deletion.
   */
  noteDeletion(offset: number): void {
    this.#deletedEndOffset = Math.max(this.#deletedEndOffset, offset);
  }

  /** Returns the highest offset that `noteDeletion` has been given so far. */
  deletedEndOffset(): number {
    return this.#deletedEndOffset;
  }

  /** Returns the offset below which retention or DeleteRecords explains any missing record. */
  retainedFrom(): number {
    return Math.max(this.#log.logStartOffset, this.#deletedEndOffset);
  }

  /** Whether neither retention, DeleteRecords nor compaction can have removed a record from this log. */
  isWhole(): boolean {
    return this.retainedFrom() === 0 && !this.isCompacted;
  }

  hasGaps(): boolean {
    return this.#slots.includes(0);
  }

  /** Whether an offset lies within the log, but holds no record. */
  isGap(offset: number): boolean {
    return this.#slots[offset - this.startOffset] === 0;
  }

  slotAt(offset: number): Slot {
    return SLOTS[this.#slots[offset - this.startOffset] ?? 0] ?? "absent";
  }

  /**
   * Whether `offset` has a committed record and the offset before it has none, because of a transaction marker, an abort or
   * compaction, for example. The start of the log is no gap.
   */
  hasGapBefore(offset: number): boolean {
    if (offset <= this.retainedFrom()) return false;
    return this.slotAt(offset) === "committed" && this.slotAt(offset - 1) !== "committed";
  }

  identityAt(offset: number): number {
    return this.identities[offset - this.startOffset] ?? 0;
  }

  /** Returns the leader epoch in which `offset` was written, or null if the log does not show it. */
  epochAt(offset: number): number | null {
    const epoch = this.#epochs[partitionPoint(this.#epochs, ({ last }) => last < offset)];
    return epoch !== undefined && epoch.first <= offset ? epoch.leaderEpoch : null;
  }

  /** Returns the offsets within `range` that hold `slot`. */
  select(slot: Slot, range: OffsetRange): OffsetRange[] {
    const selected = new OffsetSet();
    const last = Math.min(range.last, this.startOffset + this.#slots.length - 1);
    for (let offset = Math.max(range.first, this.startOffset); offset <= last; offset += 1) {
      if (this.slotAt(offset) === slot) selected.add(offset);
    }
    return selected.ranges();
  }

  /** Returns the offsets of the records in a producer's open transaction. */
  openRecordsOf(producerId: number): OffsetRange[] {
    return this.#openRecords.get(producerId)?.ranges() ?? [];
  }

  /** Reads the log again to find the keys at the given offsets. */
  readKeys(offsets: readonly number[]): Map<number, string | null> {
    const wanted = Float64Array.from(offsets).sort();
    const keys = new Map<number, string | null>();
    let next = 0;
    for (const { batch } of this.#log.batches()) {
      if (next === wanted.length) break;
      const end = partitionPoint(wanted, (offset) => offset <= batchLastOffset(batch));
      if (end === next) continue;
      const records = identifyRecords(this.topic, batch);
      for (const offset of wanted.subarray(next, end)) {
        const index = records.offsetDeltas.indexOf(offset - batchBaseOffset(batch));
        if (index !== -1) keys.set(offset, records.keyAt(index));
      }
      next = end;
    }
    return keys;
  }

  /** Reads the log again to find, for the hash of each key, the offset of its last record that is not aborted. */
  readLastOffsetsByKey(): Map<number, number> {
    const offsets = new Map<number, number>();
    for (const { batch, transaction } of this.#log.batches()) {
      if (isControl(batch) || transaction === "aborted") continue;
      const first = batchBaseOffset(batch);
      if (this.readableAborts.within({ first, last: first }).length > 0) continue;
      const records = identifyRecords(this.topic, batch);
      for (const [index, delta] of records.offsetDeltas.entries())
        offsets.set(records.keyHashAt(index), first + delta);
    }
    return offsets;
  }

  #add({ batch, transaction }: FinalBatch): void {
    const baseOffset = batchBaseOffset(batch);
    const leaderEpoch = batchLeaderEpoch(batch);
    const last = batchLastOffset(batch);
    const epoch = this.#epochs.at(-1);
    if (epoch?.leaderEpoch === leaderEpoch) epoch.last = last;
    else this.#epochs.push({ first: baseOffset, last, leaderEpoch });
    if (transaction === "open") {
      this.#openRecords
        .getOrInsertComputed(batchProducerId(batch), () => new OffsetSet())
        .add(baseOffset, last);
    }
    this.#addRecords(
      batch,
      SLOTS.indexOf(isControl(batch) ? "marker" : (transaction ?? "committed")),
    );
  }

  #addRecords(batch: Buffer, slot: number): void {
    const baseOffset = batchBaseOffset(batch);
    const { identities, offsetDeltas } = identifyRecords(this.topic, batch);
    for (let record = 0; record < identities.length; record += 1) {
      const index = baseOffset + (offsetDeltas[record] ?? 0) - this.startOffset;
      if (index < 0 || index >= this.#slots.length) continue;
      this.#slots[index] = slot;
      if (SLOTS[slot] === "marker") continue;
      this.identities[index] = identities[record] ?? 0;
      this.#recordCount += 1;
    }
  }
}
