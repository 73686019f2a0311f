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
  /** Whether the active segment is deleted too if it is entirely below the log start offset. */
  readonly isDiskFull?: boolean;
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
 * expired. A corrupt or unverified segment is never taken to be older than that, because the
 * followers delete whatever their leader deletes (rule `verify-before-delete`).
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
  const { logStartOffset, isDiskFull = false } = context;
  if ((!segment.isActive || isDiskFull) && segment.endOffset <= logStartOffset) {
    return `the segment is below the log start offset ${logStartOffset}`;
  }
  if (!config.cleanupPolicy.deletes) return null;
  if (excessBytes >= segment.sizeBytes) {
    return `the log exceeds retention.bytes=${config.retentionBytes}`;
  }
  const { maxTimestampMs, isVerified } = segment;
  const { retentionMs } = config;
  const hasUsableTimestamp = maxTimestampMs >= 0 && maxTimestampMs <= context.nowMs;
  if (hasUsableTimestamp) {
    const ageMs = context.nowMs - maxTimestampMs;
    if (ageMs <= retentionMs) return null;
    if (isVerified) return `its newest record is ${ageMs} ms old, retention.ms=${retentionMs}`;
  }
  const unchangedMs = context.unchangedForMs(segment);
  if (unchangedMs <= retentionMs) return null;
  return `it was written at least ${Math.floor(unchangedMs)} ms ago (its max timestamp is unknown or in the future), retention.ms=${retentionMs}`;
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
 * Yields the open logs that have not failed. Each high watermark is looked up on every use, because a
 * replica's role may change while retention runs.
 */
export function* retainedLogs(
  directories: readonly LogDirectory[],
  highWatermarkOf: (log: Log, partition: StoredPartition) => number,
): IterableIterator<RetainedLog> {
  for (const { logs, partitions } of directories) {
    for (const [key, log] of logs) {
      const partition = partitions.get(key);
      if (log.failure !== null || partition === undefined) continue;
      yield {
        log,
        get highWatermark() {
          return highWatermarkOf(log, partition);
        },
      };
    }
  }
}

/** Whether the log's retention follows the rounds of the log cleaner, as in Kafka. */
export function isRetainedByCleaner({ config: { cleanupPolicy } }: Log): boolean {
  return cleanupPolicy.compacts && cleanupPolicy.deletes;
}

/**
 * Applies time-based and size-based retention to logs. The LogManager calls `apply` every
 * log.retention.check.interval.ms, and after each round of the log cleaner.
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
   * Deletes the expired segments of each log. Logs with segments to verify first take one step each
   * per round, so that a large backlog does not delay the others. Skips logs that fail or are closed
   * meanwhile, and returns early once `isStopped`.
   */
  async apply(logs: Iterable<RetainedLog>, isStopped = (): boolean => false): Promise<void> {
    const slices = new BatchTimeSlice(this.#clock);
    for (let round = [...logs]; round.length > 0;) {
      const unfinished: RetainedLog[] = [];
      for (const each of round) {
        if (slices.isOver()) await slices.next();
        if (isStopped()) return;
        try {
          if (await this.#applyTo(each)) unfinished.push(each);
        } catch (error) {
          // The log and its directory have already reported the failure.
          if (!(error instanceof KafkaError)) throw error;
        }
      }
      round = unfinished;
    }
  }

  /** Returns true if it has verified segments, which the next call may then delete. */
  async #applyTo(retained: RetainedLog): Promise<boolean> {
    const { log } = retained;
    // Old segments are rarely read, so nothing else may notice that one is gone.
    await log.markRemovedSegments();
    const segments = await log.segmentSummaries();
    const observations = this.#observe(log, segments);
    const nowMs = this.#clock.nowMs();
    const { highWatermark } = retained;
    // On full disks, the high watermark may be stuck inside an expired segment. A leader that moves its
    // log start offset up to there lets the followers delete their copies, and then replicate the rest.
    const mayBeStuck = log.isDiskFull && highWatermark > log.logStartOffset;
    const context: RetentionContext = {
      nowMs: this.#clock.wallMs(),
      logStartOffset: log.logStartOffset,
      highWatermark: mayBeStuck ? Infinity : highWatermark,
      isDiskFull: log.isDiskFull,
      unchangedForMs: ({ baseOffset }) => nowMs - (observations.get(baseOffset)?.sinceMs ?? nowMs),
    };
    const byIndexes = segments.map((segment) => ({ ...segment, isVerified: true }));
    const candidates = findDeletableSegments(byIndexes, log.config, context);
    if (candidates === null) return false;
    const deletable = findDeletableSegments(segments, log.config, context);
    // A rolled segment can be deleted only once it is durable. If it is not yet, the next check
    // deletes it.
    if (candidates.includesActive && log.rollSegment()) await log.flush();
    if (deletable !== null) {
      if (deletable.endOffset > highWatermark) await log.advanceLogStartOffset(highWatermark);
      else await log.removeSegmentsBelow(deletable.endOffset, deletable.reason);
    }
    return await log.verifySegments(deletable?.endOffset ?? 0, candidates.endOffset);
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
