import { type Clock, delay } from "../../base/clock.ts";
import { DiskError } from "../../base/disk.ts";
import type { Logger } from "../../base/logger.ts";
import type { Offload } from "../../base/offload.ts";
import { TimeSlice } from "../../base/time-slice.ts";
import type { TimerQueue } from "../../base/timer-queue.ts";
import { isCorruptMessage, KafkaError } from "../../protocol/errors/kafka-error.ts";
import {
  batchBaseOffset,
  batchNextOffset,
  batchProducerId,
  batchSizeBytes,
  isBatchCrcValid,
  isControl,
  isTransactional,
} from "../../protocol/records/batch.ts";
import { readBatchRecords } from "../../protocol/records/record.ts";
import { readEndMarker } from "../../storage/format/end-marker.ts";
import type { CoordinatorLog } from "./log.ts";
import type { KeyValue } from "./core.ts";

/**
 * Bytes per log read while loading. Kafka's equivalent, offsets.load.buffer.size, defaults to 5
 * MiB.
 */
const READ_BYTES = 1024 * 1024;
/** Max decompressed size of a batch while loading, in bytes. */
const MAX_DECOMPRESSED_BYTES = 128 * 1024 * 1024;
/** Delay between attempts to read corrupt or unreadable records. */
const REPAIR_POLL_MS = 1_000;

export interface LoadDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly offload: Offload;
  readonly timers: TimerQueue;
  readonly log: CoordinatorLog;
}

export interface LoadTarget {
  /** Whether the load is still needed. It stops early once this returns false. */
  readonly isCurrent: () => boolean;
  /** Called once, before the first record at or above the high watermark is replayed. */
  readonly onUncommitted: () => void;
  /** Replays one record, with its producer if it is transactional. Returns false for an unknown type. */
  readonly replay: (record: KeyValue, producerId: number | null, batchOffset: number) => boolean;
  readonly replayMarker: (producerId: number, isCommit: boolean) => void;
}

/**
 * Replays a coordinator's log from its start offset to its current end offset, yielding to the
 * event loop regularly. Throws KafkaError if the log is unreadable or corrupt. Returns early if
 * `target.isCurrent` becomes false.
 */
export async function loadShard(
  dependencies: LoadDependencies,
  target: LoadTarget,
): Promise<{ readonly endOffset: number; readonly count: number }> {
  const { log, clock } = dependencies;
  const endOffset = log.endOffset;
  await log.whenReadable();
  const replayer = new BatchReplayer(dependencies, target);
  let offset = log.startOffset;
  while (offset < endOffset && target.isCurrent()) {
    const { records, nextOffset } = await readOnceRepaired(dependencies, target, offset);
    if (nextOffset <= offset) {
      // Compaction may have left a gap just below the high watermark. It never removes records
      // above it.
      const committedEnd = Math.min(log.highWatermark, endOffset);
      if (offset < committedEnd) {
        offset = committedEnd;
        continue;
      }
      throw new KafkaError(
        "KAFKA_STORAGE_ERROR",
        `The coordinator log ends at offset ${offset}, expected ${endOffset}.`,
      );
    }
    const slice = new TimeSlice(clock);
    for (let position = 0; position < records.length && target.isCurrent();) {
      await replayer.replayBatch(records, position);
      position += batchSizeBytes(records, position);
      if (slice.isOver) await slice.next();
    }
    offset = nextOffset;
  }
  return { endOffset, count: replayer.count };
}

/**
 * Reads from the log, and keeps retrying while the offset is corrupt or missing, or the disk returns
 * an error. This broker may stay the leader meanwhile, and nothing else would start the load again.
 */
async function readOnceRepaired(
  { log, logger, timers }: LoadDependencies,
  target: LoadTarget,
  offset: number,
): ReturnType<CoordinatorLog["read"]> {
  for (let attempt = 0; ; attempt += 1) {
    try {
      return await log.read(offset, READ_BYTES);
    } catch (error) {
      // While a repair is pending, the log wraps the error in a retriable one.
      const cause = error instanceof KafkaError ? error.cause : undefined;
      const mayPass = cause instanceof DiskError || [error, cause].some(isCorruptMessage);
      if (!target.isCurrent() || !mayPass) throw error;
      if (attempt === 0) {
        logger.error({ error }, "The coordinator partition cannot be loaded until it is readable");
      }
    }
    await delay(timers, REPAIR_POLL_MS);
  }
}

class BatchReplayer {
  readonly #dependencies: LoadDependencies;
  readonly #target: LoadTarget;
  #isUncommitted = false;
  count = 0;

  constructor(dependencies: LoadDependencies, target: LoadTarget) {
    this.#dependencies = dependencies;
    this.#target = target;
  }

  async replayBatch(bytes: Buffer, position: number): Promise<void> {
    const { log, logger, offload } = this.#dependencies;
    if (!isBatchCrcValid(bytes, position)) {
      throw new KafkaError(
        "CORRUPT_MESSAGE",
        `The batch at offset ${batchBaseOffset(bytes, position)} has an invalid checksum.`,
      );
    }
    if (!this.#isUncommitted && batchNextOffset(bytes, position) > log.highWatermark) {
      this.#isUncommitted = true;
      this.#target.onUncommitted();
    }
    if (isControl(bytes, position)) {
      const marker = readEndMarker(bytes, position);
      if (marker !== null)
        this.#target.replayMarker(batchProducerId(bytes, position), !marker.isAbort);
      return;
    }
    const producerId = isTransactional(bytes, position) ? batchProducerId(bytes, position) : null;
    const records = await readBatchRecords(bytes, position, offload, MAX_DECOMPRESSED_BYTES);
    const batchOffset = batchBaseOffset(bytes, position);
    for (const { key, value } of records) {
      this.count += 1;
      if (key === null || !this.#target.replay({ key, value }, producerId, batchOffset)) {
        logger.warn(
          { nextOffset: batchNextOffset(bytes, position) },
          "Skipped a record of unknown type while loading the coordinator",
        );
      }
    }
  }
}
