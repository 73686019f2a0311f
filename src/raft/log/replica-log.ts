import { assert } from "../../base/assert.ts";
import { DiskError } from "../../base/disk.ts";
import { ignore } from "../../base/ignore.ts";
import type { Mailbox } from "../../base/mailbox.ts";
import { KafkaError, ProtocolError } from "../../protocol/errors/kafka-error.ts";
import {
  BATCH_OVERHEAD,
  batchBaseOffset,
  batchCompression,
  batchLeaderEpoch,
  batchMagic,
  batchNextOffset,
  batchRecordCount,
  batchSizeBytes,
  isBatchCrcValid,
  isControl,
  isTransactional,
  MAGIC_V2,
} from "../../protocol/records/batch.ts";
import type { Log } from "../../storage/log/log.ts";
import type { Batch, FetchResponse } from "../core/messages.ts";
import { valuesOf } from "./committed-batches.ts";
import { votersIn } from "./control-records.ts";

export interface BatchPosition {
  readonly baseOffset: number;
  readonly leaderEpoch: number;
}

/**
 * Applies the Raft core's appends and truncations to the log, in order. A truncation is
 * asynchronous, so later changes are queued behind it.
 */
export class ReplicaLog {
  readonly #log: Log;
  readonly #directoryWrites: Mailbox;
  readonly #onSettled: () => void;
  /** Changes queued behind the truncation in progress. */
  #waiting: (() => void)[] = [];
  #isTruncating = false;

  /**
   * `onSettled` is called when the log matches the core's view again, after a truncation and the
   * changes queued behind it. Truncations run through `directoryWrites`, because they end with a
   * recovery that deletes temporary files in the log's directory.
   */
  constructor(log: Log, directoryWrites: Mailbox, onSettled: () => void) {
    this.#log = log;
    this.#directoryWrites = directoryWrites;
    this.#onSettled = onSettled;
  }

  /**
   * Whether no truncation is in progress. During one, the log's offsets differ from the core's
   * view.
   */
  get isSettled(): boolean {
    return !this.#isTruncating;
  }

  append(bytes: Buffer, { baseOffset, leaderEpoch }: BatchPosition): void {
    this.#inOrder(() => {
      const appended = this.#log.append(bytes, { leaderEpoch, origin: "raft" });
      assert(appended.baseOffset === baseOffset, "Log end offset differs from the core's");
    });
  }

  truncate(endOffset: number): void {
    this.#runTruncation(async () => {
      await this.#log.truncateTo(endOffset);
      assert(this.#log.logEndOffset === endOffset, "Truncation offset is not at a batch boundary");
    });
  }

  /** Runs `prepare`, and then empties the log and restarts it at `offset`. */
  startAt(offset: number, prepare: () => Promise<void>): void {
    this.#runTruncation(async () => {
      await prepare();
      await this.#log.truncateFullyAndStartAt(offset);
    });
  }

  /**
   * Reads complete batches from `offset` for a fetch response, up to `maxBytes` but at least one.
   * Returns none if the offset is not written yet. Throws KafkaError as `Log.read` does.
   */
  async read(offset: number, maxBytes: number): Promise<readonly Batch[]> {
    const endOffset = this.#log.logEndOffset;
    const { records } = await this.#log.read({ offset, endOffset, maxBytes, minOneBatch: true });
    const batches: Batch[] = [];
    for (let position = 0; position < records.length;) {
      const sizeBytes = batchSizeBytes(records, position);
      batches.push({
        baseOffset: batchBaseOffset(records, position),
        endOffset: batchNextOffset(records, position),
        leaderEpoch: batchLeaderEpoch(records, position),
        bytes: records.subarray(position, position + sizeBytes),
      });
      position += sizeBytes;
    }
    return batches;
  }

  #inOrder(change: () => void): void {
    if (this.#isTruncating) this.#waiting.push(change);
    else change();
  }

  #runTruncation(truncation: () => Promise<void>): void {
    this.#inOrder(() => {
      this.#isTruncating = true;
      void this.#directoryWrites
        .run(truncation)
        .then(() => this.#finishTruncation(this.#waiting))
        .catch((error: unknown) => {
          // The log was closed, or has failed and notifies its listener. Drop the queued changes.
          if (error instanceof DiskError) this.#log.fail(error);
          else if (!(error instanceof KafkaError)) throw error;
          this.#finishTruncation([]);
        });
    });
  }

  #finishTruncation(waiting: readonly (() => void)[]): void {
    this.#isTruncating = false;
    this.#waiting = [];
    for (const change of waiting) this.#inOrder(change);
    if (this.isSettled) this.#onSettled();
  }
}

/**
 * Validates the batches in a fetch response. Returns a description of the first problem, or null if
 * there is none. The core must never count a batch as appended that the log would reject (invariant
 * `batch-checksum-valid`), and the log must never hold a record that cannot be read back.
 */
export function findFetchCorruption(
  { epoch, fetchOffset, outcome }: FetchResponse,
  validateRecord: (value: Buffer) => void = ignore,
): string | null {
  if (outcome.kind !== "records") return null;
  let endOffset = fetchOffset;
  let leaderEpoch = 0;
  for (const batch of outcome.batches) {
    const corruption =
      findBatchCorruption(batch) ?? findRecordCorruption(batch.bytes, validateRecord);
    if (corruption !== null) return corruption;
    if (batch.baseOffset !== endOffset) return "batch offsets are not contiguous";
    if (batch.leaderEpoch < leaderEpoch || batch.leaderEpoch > epoch) {
      return "batch epochs are out of order";
    }
    ({ endOffset, leaderEpoch } = batch);
  }
  return null;
}

function findRecordCorruption(
  batch: Buffer,
  validateRecord: (value: Buffer) => void,
): string | null {
  try {
    if (batchCompression(batch) !== "none" || isTransactional(batch)) {
      return "batch is compressed or transactional";
    }
    if (isControl(batch)) votersIn(batch);
    else for (const value of valuesOf(batch, 0)) validateRecord(value);
    return null;
  } catch (error) {
    if (error instanceof KafkaError || error instanceof ProtocolError) return error.message;
    throw error;
  }
}

function findBatchCorruption({ baseOffset, endOffset, leaderEpoch, bytes }: Batch): string | null {
  if (bytes.length < BATCH_OVERHEAD || batchSizeBytes(bytes) !== bytes.length) {
    return "incomplete batch";
  }
  if (batchMagic(bytes) !== MAGIC_V2 || !isBatchCrcValid(bytes))
    return "invalid batch checksum or magic";
  const matchesHeader =
    batchBaseOffset(bytes) === baseOffset &&
    batchNextOffset(bytes) === endOffset &&
    batchLeaderEpoch(bytes) === leaderEpoch &&
    // The metadata log is never compacted, so every offset has a record.
    batchRecordCount(bytes) === endOffset - baseOffset &&
    endOffset > baseOffset;
  return matchesHeader ? null : "batch header does not match the offsets or epoch in the response";
}
