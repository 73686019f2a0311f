import { writeFileSync } from "node:fs";
import {
  batchBaseOffset,
  batchNextOffset,
  batchProducerEpoch,
  batchProducerId,
  batchSizeBytes,
  completeBatchesBytes,
  isControl,
  isTransactional,
} from "../protocol/records/batch.ts";
import { FrameEncoder } from "../intercept/ledger/frames.ts";
import { readEndMarker } from "../storage/format/end-marker.ts";
import { readFrames } from "./frame-reader.ts";
import type { FinalBatch, FinalLog, OpenTransaction } from "./source.ts";

const encoder = new FrameEncoder();

/**
 * A copy of a partition's log in a file. An audit reads a log more than once, and retention, compaction
 * or a fault could change the original in between.
 */
export class LogCopy {
  readonly #path: string;
  #sizeBytes = 0;
  /** By producer id. */
  readonly #open = new Map<number, OpenTransaction>();
  /** The first offsets of the aborted transactions. */
  readonly #aborted = new Set<number>();

  /** Replaces the file at `path` when the first batch is added. */
  constructor(path: string) {
    this.#path = path;
  }

  /**
   * Adds the complete batches of a Fetch response that start below `endOffset`. Returns the offset that
   * follows them, or null if there are none.
   */
  append(records: Buffer, endOffset: number): number | null {
    const completeBytes = completeBatchesBytes(records);
    let nextOffset: number | null = null;
    let at = 0;
    while (at < completeBytes && batchBaseOffset(records, at) < endOffset) {
      if (isTransactional(records, at)) this.#track(records, at);
      nextOffset = batchNextOffset(records, at);
      at += batchSizeBytes(records, at);
    }
    if (at === 0) return null;
    const frame = encoder.encode({}, [records.subarray(0, at)]);
    writeFileSync(this.#path, frame, { flag: this.#sizeBytes === 0 ? "w" : "a" });
    this.#sizeBytes += frame.length;
    return nextOffset;
  }

  /** Completes the copy. Add no further batch. */
  finish(log: Omit<FinalLog, "openTransactions" | "batches">): FinalLog {
    return { ...log, openTransactions: [...this.#open.values()], batches: () => this.#batches() };
  }

  #track(records: Buffer, at: number): void {
    const producerId = batchProducerId(records, at);
    const open = this.#open.get(producerId);
    if (isControl(records, at)) {
      if (open && readEndMarker(records, at)?.isAbort === true) this.#aborted.add(open.firstOffset);
      this.#open.delete(producerId);
    } else if (open === undefined) {
      const producerEpoch = batchProducerEpoch(records, at);
      const firstOffset = batchBaseOffset(records, at);
      this.#open.set(producerId, { producerId, producerEpoch, firstOffset });
    }
  }

  *#batches(): Generator<FinalBatch> {
    const path = this.#path;
    const sizeBytes = this.#sizeBytes;
    const file = { path, sizeBytes, minBytes: sizeBytes, mayBeTorn: false };
    // Going on without these batches would report their records as lost.
    const fail = (problem: string): never => {
      throw new Error(`The copy of a log in ${path} ${problem}`);
    };
    const states = new Map<number, FinalBatch["transaction"]>();
    for (const { payload } of readFrames(file, fail)) {
      for (let at = 0; at < payload.length; at += batchSizeBytes(payload, at)) {
        const batch = payload.subarray(at, at + batchSizeBytes(payload, at));
        yield { batch, transaction: isTransactional(batch) ? this.#stateOf(batch, states) : null };
      }
    }
  }

  /** `states` holds, by producer id, the state of each transaction that spans this batch's offset. */
  #stateOf(
    batch: Buffer,
    states: Map<number, FinalBatch["transaction"]>,
  ): FinalBatch["transaction"] {
    const producerId = batchProducerId(batch);
    if (isControl(batch)) {
      states.delete(producerId);
      return null;
    }
    const state = states.get(producerId) ?? this.#outcomeOf(producerId, batchBaseOffset(batch));
    states.set(producerId, state);
    return state;
  }

  #outcomeOf(producerId: number, firstOffset: number): FinalBatch["transaction"] {
    if (this.#aborted.has(firstOffset)) return "aborted";
    return this.#open.get(producerId)?.firstOffset === firstOffset ? "open" : "committed";
  }
}
