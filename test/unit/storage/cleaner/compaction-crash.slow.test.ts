import { fc } from "../../../support/fast-check.ts";
import { expect, test } from "vitest";
import type { CompressionType } from "../../../../src/base/offload.ts";
import {
  batchBaseOffset,
  batchBaseSequence,
  batchCompression,
  batchDeleteHorizonMs,
  batchLastOffset,
  batchLeaderEpoch,
  batchProducerEpoch,
  batchProducerId,
  batchRecordCount,
  isBatchCrcValid,
  isControl,
  isTransactional,
} from "../../../../src/protocol/records/batch.ts";
import type { Log, LogConfig } from "../../../../src/storage/log/log.ts";
import {
  CompactionModel,
  encodeData,
  encodeMarker,
  IDEMPOTENT,
  type ModelBatch,
  PLAIN,
  TRANSACTIONAL,
} from "../support/compaction-model.ts";
import {
  COMPACTED,
  CompactionWorld,
  type End,
  type FoundLog,
} from "../support/compaction-world.ts";
import { volume } from "../../../support/volume.ts";

const TOPIC = "topic";
const LEADER_EPOCH = 3;
/** A duration longer than any test run. */
const FOREVER_MS = 1_000_000_000;

interface Setup {
  readonly seed: number;
  /**
   * 0 gives the smallest offset map (16 slots), so that a round often ends before the end of the
   * log.
   */
  readonly dedupeBufferBytes: number;
  readonly deleteRetentionMs: number;
  readonly retentionBytes: number;
}

const setups: fc.Arbitrary<Setup> = fc.record({
  seed: fc.nat(),
  dedupeBufferBytes: fc.constantFrom(0, 1_000_000),
  // In simulated time, tombstones expire at once, after a few rounds, or never.
  deleteRetentionMs: fc.constantFrom(0, 30, FOREVER_MS),
  // A finite value selects cleanup.policy=compact,delete.
  retentionBytes: fc.constantFrom(Infinity, Infinity, 2500),
});

type Command =
  | {
      readonly kind: "append";
      readonly producer: number;
      readonly keys: readonly number[];
      readonly tombstones: number;
      readonly codec: CompressionType;
    }
  | { readonly kind: "end"; readonly producer: number; readonly commits: boolean }
  | { readonly kind: "steps"; readonly count: number }
  | { readonly kind: "check" }
  | { readonly kind: "stop"; readonly how: End }
  /** Stops `steps` events after a segment swap has started, when the order of renames matters. */
  | { readonly kind: "stop in a swap"; readonly how: End; readonly steps: number };

const append = fc.record({
  kind: fc.constant("append" as const),
  producer: fc.nat(3),
  keys: fc.array(fc.nat(5), { minLength: 1, maxLength: 4 }),
  tombstones: fc.nat(15),
  codec: fc.constantFrom<CompressionType>("none", "gzip", "snappy", "lz4", "zstd"),
});
const end = fc.record({
  kind: fc.constant("end" as const),
  producer: fc.constantFrom(TRANSACTIONAL, TRANSACTIONAL + 1),
  commits: fc.boolean(),
});
const steps = fc.record({ kind: fc.constant("steps" as const), count: fc.nat(300) });
const check = fc.record({ kind: fc.constant("check" as const) });
const stop = fc.record({
  kind: fc.constant("stop" as const),
  how: fc.constantFrom<End>("kill", "power", "power", "order"),
});
const stopInSwap = fc.record({
  kind: fc.constant("stop in a swap" as const),
  how: fc.constantFrom<End>("kill", "power", "power"),
  steps: fc.nat(40),
});
const command: fc.Arbitrary<Command> = fc.oneof(
  { weight: 12, arbitrary: append },
  { weight: 8, arbitrary: end },
  { weight: 8, arbitrary: steps },
  { weight: 2, arbitrary: check },
  { weight: 1, arbitrary: stop },
  { weight: 2, arbitrary: stopInSwap },
);

/**
 * A log that is appended to, compacted, crashed and reopened, and compared with a model of
 * everything appended.
 */
class ComparedLog {
  readonly #world: CompactionWorld;
  readonly #setup: Setup;
  readonly #config: LogConfig;
  readonly #model = new CompactionModel();
  /** The first delete horizon seen for each batch, by base offset. */
  readonly #horizons = new Map<number, number>();
  #log!: Log;
  #openedAt = 0;

  constructor(setup: Setup) {
    const { seed, dedupeBufferBytes, deleteRetentionMs, retentionBytes } = setup;
    this.#setup = setup;
    const cleaner = { backoffMs: 2, maxBytesPerSecond: Infinity };
    this.#world = new CompactionWorld(seed, {
      cleaner: { ...cleaner, dedupeBufferBytes },
      retentionCheckIntervalMs: 5,
      initialTaskDelayMs: 1,
    });
    const cleanupPolicy = { compacts: true, deletes: retentionBytes < Infinity };
    this.#config = { ...COMPACTED, cleanupPolicy, retentionBytes, deleteRetentionMs };
  }

  async open(): Promise<void> {
    await this.#world.start();
    this.#log = await this.#world.open(TOPIC, this.#config);
    this.#openedAt = this.#log.logEndOffset;
  }

  async do(next: Command): Promise<void> {
    if (next.kind === "append") this.#append(next);
    else if (next.kind === "end") this.#end(next.producer, next.commits);
    else if (next.kind === "steps") await this.#world.steps(next.count);
    else if (next.kind === "check") await this.check();
    else {
      if (next.kind === "stop in a swap") await this.#world.stepIntoSwap(next.steps);
      await this.#stop(next.how);
    }
  }

  #append(next: Omit<Command & { readonly kind: "append" }, "kind">): void {
    const { producer: producerId, codec } = next;
    const baseOffset = this.#log.logEndOffset;
    const records = next.keys.map((key, index) => ({
      offset: baseOffset + index,
      key: `key-${key}`,
      value: (next.tombstones & (1 << index)) !== 0 ? null : `${baseOffset + index}`.padEnd(30),
      // Out of order, like the clocks of real clients.
      timestamp: 1_000_000 + ((7 * (baseOffset + index)) % 50),
      header: `${baseOffset + index}`,
    }));
    const batch: ModelBatch = {
      baseOffset,
      lastOffset: baseOffset + records.length - 1,
      producerId,
      codec,
      records,
      baseSequence: this.#model.nextSequence(producerId),
      commits: null,
      appendedMs: this.#world.wallMs,
    };
    const appended = this.#log.append(encodeData(batch), {
      leaderEpoch: LEADER_EPOCH,
      origin: "client",
    });
    expect(appended).toMatchObject({ kind: "appended", baseOffset });
    this.#model.add(batch);
  }

  #end(producerId: number, commits: boolean): void {
    if (!this.#model.hasOpenTransaction(producerId)) return;
    const options = { leaderEpoch: LEADER_EPOCH, origin: "coordinator" } as const;
    const { lastOffset } = this.#log.append(encodeMarker(producerId, commits), options);
    this.#model.add({
      baseOffset: lastOffset,
      lastOffset,
      producerId,
      commits,
      baseSequence: -1,
      codec: "none",
      records: [],
      appendedMs: this.#world.wallMs,
    });
  }

  async #stop(how: End): Promise<void> {
    const log = this.#log;
    const survivesTo = how === "kill" ? log.writtenEndOffset : log.flushedEndOffset;
    const startedAt = log.logStartOffset;
    await this.#world.end(how);
    await this.open();
    const endOffset = this.#log.logEndOffset;
    expect(this.#log.failure).toBeNull();
    expect(endOffset).toBeGreaterThanOrEqual(how === "order" ? log.logEndOffset : survivesTo);
    if (how === "kill") expect(this.#log.logStartOffset).toBeGreaterThanOrEqual(startedAt);
    this.#model.truncateTo(endOffset);
    this.#checkRetries();
    await this.check();
  }

  /**
   * Checks that a retry of each producer's last five batches is detected as a duplicate, even after
   * compaction.
   */
  #checkRetries(): void {
    for (const producerId of [IDEMPOTENT, TRANSACTIONAL, TRANSACTIONAL + 1]) {
      for (const batch of this.#model.retryableBatches(producerId)) {
        const again = this.#log.append(encodeData(batch), {
          leaderEpoch: LEADER_EPOCH,
          origin: "client",
        });
        const { lastOffset } = batch;
        expect(again).toMatchObject({ kind: "duplicate", lastOffset });
      }
    }
  }

  /**
   * Checks all compaction, idempotence and transaction invariants against the log's current
   * content.
   */
  async check(): Promise<void> {
    const log = this.#log;
    await this.#world.run(log.flush());
    expect(log.firstUnstableOffset(log.logEndOffset)).toBe(this.#model.firstUnstableOffset());
    const cleanedOffset = await this.#world.cleanedOffset(TOPIC);
    expect(cleanedOffset).toBeLessThanOrEqual(log.logEndOffset);
    const found = await this.#read();
    this.#checkBatches(found.batches);
    this.#checkRecords(found);
    this.#checkLastValues(found);
    this.#checkCompacted(found, cleanedOffset);
    this.#checkMarkers(found.batches);
  }

  /** Reads the log, without an empty batch that remains only to mark the start of the leader epoch. */
  async #read(): Promise<FoundLog> {
    const found = await this.#world.read(this.#log);
    const [first, ...others] = found.batches;
    if (first === undefined) return found;
    if (this.#log.logStartOffset === 0) expect(batchBaseOffset(first)).toBe(0);
    const isEpochStart = batchRecordCount(first) === 0 && batchProducerId(first) === -1;
    return isEpochStart ? { ...found, batches: others } : found;
  }

  /**
   * Checks that each batch header is as appended, and that delete horizons are in range and never
   * change.
   */
  #checkBatches(batches: readonly Buffer[]): void {
    const known = new Map(this.#model.batches.map((each) => [each.baseOffset, each]));
    const { deleteRetentionMs } = this.#setup;
    for (const bytes of batches) {
      const batch = known.get(batchBaseOffset(bytes))!;
      expect(isBatchCrcValid(bytes)).toBe(true);
      expect({
        lastOffset: batchLastOffset(bytes),
        leaderEpoch: batchLeaderEpoch(bytes),
        producerId: batchProducerId(bytes),
        producerEpoch: batchProducerEpoch(bytes),
        baseSequence: batchBaseSequence(bytes),
        isControl: isControl(bytes),
        isTransactional: isTransactional(bytes),
        codec: batchCompression(bytes),
      }).toEqual({
        lastOffset: batch.lastOffset,
        leaderEpoch: LEADER_EPOCH,
        producerId: batch.producerId === PLAIN ? -1 : batch.producerId,
        producerEpoch: batch.producerId === PLAIN ? -1 : 0,
        baseSequence: batch.producerId === PLAIN ? -1 : batch.baseSequence,
        isControl: batch.commits !== null,
        isTransactional: batch.producerId >= TRANSACTIONAL,
        codec: batchRecordCount(bytes) === 0 ? "none" : batch.codec,
      });
      const horizonMs = batchDeleteHorizonMs(bytes);
      if (horizonMs === null) continue;
      expect(horizonMs).toBeGreaterThanOrEqual(batch.appendedMs + deleteRetentionMs);
      expect(horizonMs).toBeLessThanOrEqual(this.#world.wallMs + deleteRetentionMs);
      expect(horizonMs).toBe(this.#horizons.get(batch.baseOffset) ?? horizonMs);
      this.#horizons.set(batch.baseOffset, horizonMs);
    }
  }

  /**
   * Checks that records are unaltered and in order, and that none in the uncleanable range is
   * missing.
   */
  #checkRecords({ records, committed }: FoundLog): void {
    const log = this.#log;
    const all = new Map(this.#model.records.map((each) => [each.offset, each]));
    for (const record of records) expect(record).toEqual(all.get(record.offset));
    const isRising = records.every(({ offset }, i) => offset > (records[i - 1]?.offset ?? -1));
    expect(isRising).toBe(true);

    const undecidedFrom = this.#model.firstUnstableOffset() ?? log.logEndOffset;
    // A segment that was inactive before a crash may be the active one afterwards.
    const activeFrom = Math.max(log.segmentBaseOffsets.at(-1)!, this.#openedAt);
    const untouchedFrom = Math.max(Math.min(undecidedFrom, activeFrom), log.logStartOffset);
    const kept = records.filter(({ offset }) => offset >= untouchedFrom);
    expect(kept).toEqual([...all.values()].filter(({ offset }) => offset >= untouchedFrom));

    // A read_committed consumer sees no aborted record and every committed one.
    const aborted = this.#model.abortedOffsets();
    expect(committed).toEqual(records.filter(({ offset }) => !aborted.has(offset)));
  }

  /**
   * Checks that each key keeps its latest value, or its tombstone until delete.retention.ms has
   * passed.
   */
  #checkLastValues({ committed }: FoundLog): void {
    const aborted = this.#model.abortedOffsets();
    const seen = new Map(committed.map((record) => [record.key, record]));
    for (const batch of this.#model.batches) {
      for (const record of batch.records) {
        if (aborted.has(record.offset) || this.#newestOf(record.key) !== record.offset) continue;
        const isExpired = this.#world.wallMs >= batch.appendedMs + this.#setup.deleteRetentionMs;
        const mayBeGone = record.value === null && isExpired;
        const isDeleted = record.offset < this.#log.logStartOffset;
        // Once a tombstone is gone, no older value of its key may remain.
        if ((mayBeGone || isDeleted) && !seen.has(record.key)) continue;
        expect(seen.get(record.key)).toEqual(record);
      }
    }
  }

  #newestOf(key: string, below = Infinity): number | undefined {
    const aborted = this.#model.abortedOffsets();
    return this.#model.records.findLast(
      (each) => each.key === key && each.offset < below && !aborted.has(each.offset),
    )?.offset;
  }

  /** Checks that no superseded or aborted record remains below the cleaner checkpoint. */
  #checkCompacted({ records }: FoundLog, cleanedOffset: number): void {
    for (const { offset, key } of records) {
      if (offset < cleanedOffset) expect(this.#newestOf(key, cleanedOffset)).toBe(offset);
    }
  }

  /**
   * Checks that a marker outlives its transaction's data and delete.retention.ms, and that each
   * producer's last batch is kept.
   */
  #checkMarkers(batches: readonly Buffer[]): void {
    const found = new Map(batches.map((bytes) => [batchBaseOffset(bytes), bytes]));
    const { logStartOffset } = this.#log;
    for (const { data, marker } of this.#model.transactions()) {
      if (marker === null || marker.baseOffset < logStartOffset) continue;
      const bytes = found.get(marker.baseOffset);
      const isThere = bytes !== undefined && batchRecordCount(bytes) === 1;
      const hasData = data.some(({ baseOffset }) => found.has(baseOffset));
      const mayGo = this.#world.wallMs >= marker.appendedMs + this.#setup.deleteRetentionMs;
      if (hasData || !mayGo) expect(isThere).toBe(true);
    }
    for (const { baseOffset } of this.#model.retainedBatches()) {
      if (baseOffset >= logStartOffset) expect(found.has(baseOffset)).toBe(true);
    }
  }

  /** Ends all transactions and runs the cleaner until everything removable is gone. */
  async finish(): Promise<void> {
    for (const producer of [TRANSACTIONAL, TRANSACTIONAL + 1]) this.#end(producer, false);
    const settledOffset = this.#log.logEndOffset;
    await this.#cleanBeyond(settledOffset);
    // Removing the data, setting the marker's horizon and removing the marker take one round each.
    // Allow a few extra rounds.
    for (let round = 0; round < 8 && !(await this.#hasAllGone(settledOffset)); round += 1) {
      await this.#cleanBeyond(this.#log.logEndOffset);
    }
    await this.check();
    if (this.#setup.deleteRetentionMs === FOREVER_MS) return;
    expect(await this.#hasAllGone(settledOffset)).toBe(true);
  }

  /** Whether no removable tombstone or marker remains below `endOffset`. */
  async #hasAllGone(endOffset: number): Promise<boolean> {
    const { batches, records } = await this.#read();
    if (records.some(({ offset, value }) => offset < endOffset && value === null)) return false;
    const counts = new Map(batches.map((each) => [batchBaseOffset(each), batchRecordCount(each)]));
    return this.#model.transactions().every(({ data, marker }) => {
      const hasData = data.some(({ baseOffset }) => counts.has(baseOffset));
      // A marker at the end of a segment may remain as an empty batch.
      return hasData || (counts.get(marker!.baseOffset) ?? 0) === 0;
    });
  }

  /** Appends until the cleaner has passed `offset`, then advances the clock a little. */
  async #cleanBeyond(offset: number): Promise<void> {
    let cleanedOffset = 0;
    for (let attempt = 0; cleanedOffset < offset; attempt += 1) {
      expect(attempt).toBeLessThan(100);
      this.#append({ producer: PLAIN, keys: [9, 9], tombstones: 0, codec: "none" });
      await this.#world.advance(20);
      cleanedOffset = await this.#world.cleanedOffset(TOPIC);
    }
    await this.#world.advance(30);
  }
}

test("a compacted log matches the model across repeated crashes", async () => {
  const commands = fc.array(command, { minLength: 10, maxLength: 90, size: "max" });
  await fc.assert(
    fc.property(setups, commands, async (setup, list) => {
      const compared = new ComparedLog(setup);
      await compared.open();
      for (const next of list) await compared.do(next);
      await compared.finish();
    }),
    { endOnFailure: true, numRuns: Number(process.env["RUNS"] ?? volume(40)) },
  );
}, 600_000);
