import type { Clock } from "../../base/clock.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import { BatchTimeSlice } from "../segment/batch-scanner.ts";
import type { Log } from "../log/log.ts";
import type { LogDirectory, StoredPartition } from "./log-directory.ts";
import type { LogConfig } from "../segment/log-config.ts";
import type { SegmentSummary } from "../log/types.ts";

/** The offsets and times that retention needs in addition to a log's segments and config. */
export interface RetentionContext {
  /** The current wall clock time, which is compared with record timestamps. */
  readonly nowMs: number;
  readonly logStartOffset: number;
  readonly highWatermark: number;
  /** Returns how long this process has observed the segment without a change. */
  readonly unchangedForMs: (segment: SegmentSummary) => number;
}

/** The segments that retention may delete: all those below `endOffset`. */
export interface DeletableSegments {
  readonly endOffset: number;
  /** Whether the active segment is included, in which case it must be rolled first. */
  readonly includesActive: boolean;
  /** The reason for deleting the last of the segments, for the log message. */
  readonly reason: string;
}

type RetentionConfig = Pick<LogConfig, "cleanupPolicy" | "retentionBytes" | "retentionMs">;

/**
 * Selects the oldest segments to delete, or returns null if there are none. As in Kafka, these are
 * the segments below the log start offset and, with cleanup.policy=delete, those in excess of
 * retention.bytes or older than retention.ms. A segment that extends past the high watermark is
 * never selected (invariant `delete-only-committed`).
 *
 * If a segment's max timestamp is missing or in the future, its age is the time for which it has
 * been observed unchanged. Kafka instead keeps such a segment until the future timestamp has
 * expired.
 */
export function findDeletableSegments(
  segments: readonly SegmentSummary[],
  config: RetentionConfig,
  context: RetentionContext,
): DeletableSegments | null {
  const sizeBytes = segments.reduce((sum, segment) => sum + segment.sizeBytes, 0);
  let excessBytes = sizeBytes - config.retentionBytes;
  let deletable: DeletableSegments | null = null;
  for (const segment of segments) {
    if (segment.endOffset > context.highWatermark) break;
    if (segment.isActive && segment.sizeBytes === 0) break;
    const reason = deletionReason(segment, excessBytes, config, context);
    if (reason === null) break;
    excessBytes -= segment.sizeBytes;
    deletable = { endOffset: segment.endOffset, includesActive: segment.isActive, reason };
  }
  return deletable;
}

function deletionReason(
  segment: SegmentSummary,
  excessBytes: number,
  config: RetentionConfig,
  context: RetentionContext,
): string | null {
  const { logStartOffset } = context;
  if (!segment.isActive && segment.endOffset <= logStartOffset) {
    return `the segment is below the log start offset ${logStartOffset}`;
  }
  if (!config.cleanupPolicy.deletes) return null;
  if (excessBytes >= segment.sizeBytes) {
    return `the log exceeds retention.bytes=${config.retentionBytes}`;
  }
  const { maxTimestampMs } = segment;
  const hasUsableTimestamp = maxTimestampMs >= 0 && maxTimestampMs <= context.nowMs;
  const ageMs = hasUsableTimestamp
    ? context.nowMs - maxTimestampMs
    : context.unchangedForMs(segment);
  if (ageMs <= config.retentionMs) return null;
  const age = hasUsableTimestamp
    ? `its newest record is ${ageMs} ms old`
    : `it was written at least ${Math.floor(ageMs)} ms ago (its max timestamp ${maxTimestampMs} is missing or in the future)`;
  return `${age}, retention.ms=${config.retentionMs}`;
}

/**
 * The end offset and size of a segment, and the monotonic time at which they were first observed.
 */
interface SegmentObservation {
  readonly endOffset: number;
  readonly sizeBytes: number;
  readonly sinceMs: number;
}

/** A log and its high watermark, as input to retention. */
export interface RetainedLog {
  readonly log: Log;
  readonly highWatermark: number;
}

/**
 * Yields the open logs that have not failed. Each high watermark is looked up lazily, when its log
 * is reached.
 */
export function* retainedLogs(
  directories: readonly LogDirectory[],
  highWatermarkOf: (log: Log, partition: StoredPartition) => number,
): IterableIterator<RetainedLog> {
  for (const { logs, partitions } of directories) {
    for (const [key, log] of logs) {
      const partition = partitions.get(key);
      if (log.failure !== null || partition === undefined) continue;
      yield { log, highWatermark: highWatermarkOf(log, partition) };
    }
  }
}

/**
 * Applies time-based and size-based retention to logs. The LogManager calls `apply` every
 * log.retention.check.interval.ms.
 */
export class Retention {
  readonly #clock: Clock;
  /**
   * The observations of each log's segments, by base offset. A restart loses them, so a segment
   * with a future timestamp may be kept for another retention.ms.
   */
  readonly #observations = new WeakMap<Log, ReadonlyMap<number, SegmentObservation>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Deletes the expired segments of each log in turn. Skips logs that fail or are closed meanwhile.
   */
  async apply(logs: Iterable<RetainedLog>): Promise<void> {
    const slices = new BatchTimeSlice(this.#clock);
    for (const each of logs) {
      if (slices.isOver()) await slices.next();
      try {
        await this.#applyTo(each);
      } catch (error) {
        // The log and its directory have already reported the failure.
        if (!(error instanceof KafkaError)) throw error;
      }
    }
  }

  async #applyTo({ log, highWatermark }: RetainedLog): Promise<void> {
    // Old segments are rarely read, so nothing else may notice that one is gone.
    await log.markRemovedSegments();
    const segments = await log.segmentSummaries();
    const observations = this.#observe(log, segments);
    const nowMs = this.#clock.nowMs();
    const deletable = findDeletableSegments(segments, log.config, {
      nowMs: this.#clock.wallMs(),
      logStartOffset: log.logStartOffset,
      highWatermark,
      unchangedForMs: ({ baseOffset }) => nowMs - (observations.get(baseOffset)?.sinceMs ?? nowMs),
    });
    if (deletable === null) return;
    // A rolled segment can be deleted only once it is durable. If it is not yet, the next check
    // deletes it.
    if (deletable.includesActive && log.rollSegment()) await log.flush();
    await log.removeSegmentsBelow(deletable.endOffset, deletable.reason);
  }

  #observe(log: Log, segments: readonly SegmentSummary[]): ReadonlyMap<number, SegmentObservation> {
    const before = this.#observations.get(log);
    const sinceMs = this.#clock.nowMs();
    const now = new Map(
      segments.map(({ baseOffset, endOffset, sizeBytes }) => {
        const known = before?.get(baseOffset);
        const isSame = known?.endOffset === endOffset && known.sizeBytes === sizeBytes;
        return [baseOffset, isSame ? known : { endOffset, sizeBytes, sinceMs }];
      }),
    );
    this.#observations.set(log, now);
    return now;
  }
}
