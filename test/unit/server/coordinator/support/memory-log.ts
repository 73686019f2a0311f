import { KafkaError } from "../../../../../src/protocol/errors/kafka-error.ts";
import {
  batchLastOffset,
  batchNextOffset,
  batchRecordCount,
  batchSizeBytes,
  stampBatch,
} from "../../../../../src/protocol/records/batch.ts";
import type { CoordinatorLog } from "../../../../../src/server/coordinator/log.ts";

interface Waiter {
  readonly endOffset: number;
  readonly resolve: () => void;
  readonly reject: (error: KafkaError) => void;
}

/** An in-memory coordinator log. The test controls when it commits, rejects appends or fails. */
export class MemoryLog implements CoordinatorLog {
  leaderEpoch = 0;
  readonly writer = this;
  startOffset = 0;
  highWatermark = 0;
  readonly batches: Buffer[] = [];
  /** If false, the high watermark advances only when `commit` is called. */
  autoCommit = true;
  /** Set to false to simulate an expired leader lease. */
  mayAck = true;
  /** If set, `append` throws this error. */
  appendError: KafkaError | null = null;
  /** If set, `read` rejects with this error. */
  readError: KafkaError | null = null;
  /** Reads wait for this promise. */
  gate: Promise<void> = Promise.resolve();
  #waiters: Waiter[] = [];

  /** A log end offset beyond the last batch, simulating a gap left by compaction. */
  compactedEnd = 0;

  get endOffset(): number {
    const last = this.batches.at(-1);
    return Math.max(this.compactedEnd, last === undefined ? 0 : batchNextOffset(last));
  }

  confirmLeadership(): Promise<boolean> {
    return Promise.resolve(this.mayAck);
  }

  get recordCount(): number {
    return this.batches.reduce((sum, batch) => sum + batchRecordCount(batch), 0);
  }

  append(batch: Buffer): { readonly baseOffset: number; readonly committed: Promise<void> } {
    if (this.appendError !== null) throw this.appendError;
    const baseOffset = this.endOffset;
    stampBatch(batch, 0, baseOffset, this.leaderEpoch);
    this.batches.push(batch);
    if (this.autoCommit) this.commit();
    return { baseOffset, committed: this.whenCommitted(this.endOffset) };
  }

  whenCommitted(endOffset: number): Promise<void> {
    if (endOffset <= this.highWatermark) return Promise.resolve();
    return new Promise((resolve, reject) => {
      this.#waiters.push({ endOffset, resolve, reject });
    });
  }

  whenReadable(): Promise<void> {
    return Promise.resolve();
  }

  async read(offset: number, maxBytes: number): Promise<{ records: Buffer; nextOffset: number }> {
    await this.gate;
    if (this.readError !== null) throw this.readError;
    const taken: Buffer[] = [];
    let bytes = 0;
    for (const batch of this.batches) {
      if (batchLastOffset(batch) < offset) continue;
      if (taken.length > 0 && bytes + batchSizeBytes(batch) > maxBytes) break;
      taken.push(Buffer.from(batch));
      bytes += batch.length;
    }
    const last = taken.at(-1);
    return {
      records: Buffer.concat(taken),
      nextOffset: last === undefined ? offset : batchNextOffset(last),
    };
  }

  /** Advances the high watermark to `endOffset`, by default the log end. */
  commit(endOffset = this.endOffset): void {
    this.highWatermark = endOffset;
    const done = this.#waiters.filter((waiter) => waiter.endOffset <= endOffset);
    this.#waiters = this.#waiters.filter((waiter) => waiter.endOffset > endOffset);
    for (const { resolve } of done) resolve();
  }

  /** Rejects all pending commit waits. The records stay in the log. */
  lose(error: KafkaError): void {
    for (const { reject } of this.#waiters.splice(0)) reject(error);
  }

  /** Drops the uncommitted records, as if a leader that never had them took over. */
  truncateToHighWatermark(): void {
    this.lose(new KafkaError("NOT_LEADER_OR_FOLLOWER"));
    while (this.endOffset > this.highWatermark) this.batches.pop();
  }
}
