import type { Clock } from "../../base/clock.ts";
import { type Disk, DiskError, isResourceExhausted } from "../../base/disk.ts";
import type { Log } from "../log/log.ts";
import { isCleaningInterrupted } from "./log-cleaner.ts";
import type { Segment } from "../segment/segment.ts";
import type { CorruptRange } from "../segment/corruption.ts";
import {
  type FetchMissing,
  type Gap,
  type MissingRange,
  type RepairRule,
  repairSegment,
} from "./segment-repair.ts";
import { swapSegments } from "../segment/swap.ts";

export interface LogRepairDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
}

/**
 * Replaces the corrupt ranges of a log with batches fetched from one other replica (rule
 * `repair-from-replica`). Ranges that the replica cannot supply stay corrupt. Returns the offset
 * ranges that are readable again.
 *
 * A failed write or fsync fails the log, unless the cause is a resource shortage. Throws DiskError,
 * or KafkaError if the log is closed or has failed.
 */
export function repairLog(
  dependencies: LogRepairDependencies,
  log: Log,
  fetch: FetchMissing,
): Promise<readonly MissingRange[]> {
  return log.rewriter.runRewrite(async () => {
    const repaired: MissingRange[] = [];
    try {
      for (const { baseOffset } of log.segments.list) {
        const segment = await inactiveSegment(log, baseOffset);
        if (segment === null) continue;
        repaired.push(...(await new SegmentRepair(dependencies, log, fetch).repair(segment)));
      }
      return repaired;
    } catch (error) {
      if (error instanceof DiskError && isFatal(error)) log.fail(error);
      throw error;
    }
  });
}

/**
 * Whether a disk error during repair must fail the log. Read errors are expected on corrupt data,
 * and files may be deleted concurrently.
 */
function isFatal(error: DiskError): boolean {
  return error.operation !== "read" && !isResourceExhausted(error) && !isCleaningInterrupted(error);
}

/**
 * Returns the segment at `baseOffset` if it has corruption, after rolling it if it is active.
 * Otherwise returns null.
 */
async function inactiveSegment(log: Log, baseOffset: number): Promise<Segment | null> {
  const segment = log.segments.list.find((each) => each.baseOffset === baseOffset);
  if (segment === undefined || corruptRangesIn(log, segment).length === 0) return null;
  return (await log.retireSegment(segment)) ? segment : null;
}

/** Returns the segment's corrupt ranges, except those entirely below the log start offset. */
function corruptRangesIn(log: Log, { corruptRanges }: Segment): readonly CorruptRange[] {
  return corruptRanges.all.filter(({ endOffset }) => endOffset > log.logStartOffset);
}

class SegmentRepair {
  readonly #dependencies: LogRepairDependencies;
  readonly #log: Log;
  readonly #fetch: FetchMissing;

  constructor(dependencies: LogRepairDependencies, log: Log, fetch: FetchMissing) {
    this.#dependencies = dependencies;
    this.#log = log;
    this.#fetch = fetch;
  }

  async repair(segment: Segment): Promise<readonly MissingRange[]> {
    const corruptRanges = corruptRangesIn(this.#log, segment);
    if (!this.#log.isCompacted) return await this.#replace(segment, corruptRanges, "gapless");
    const repaired = await this.#replace(segment, corruptRanges, "same batch");
    return repaired.length > 0 ? repaired : await this.#replaceFrom(segment);
  }

  /**
   * Replaces whole segments of a compacted log, from the corrupt one on. Replicas compact
   * independently, so the source may still have a value whose tombstone is already gone here. All
   * later inactive segments are therefore copied from it too, newest first, so that no old value is
   * ever present without the record that supersedes it.
   */
  async #replaceFrom({ baseOffset: firstOffset }: Segment): Promise<readonly MissingRange[]> {
    const log = this.#log;
    await log.rewriter.lowerCleanerCheckpoint(firstOffset);
    const { list } = log.segments;
    const repaired: MissingRange[] = [];
    for (const segment of list.toReversed()) {
      if (segment.state !== "inactive" || segment.baseOffset < firstOffset) continue;
      // Retention or a truncation may have removed the segment while a later one was replaced.
      if (!log.segments.list.includes(segment)) return [];
      const endOffset = log.segments.endOffsetOf(segment, log.logEndOffset);
      const all = { position: 0, endPosition: segment.writtenBytes, offset: segment.baseOffset };
      const whole = {
        ...all,
        endOffset,
        reason: "corrupt, or compacted differently from the source replica",
      };
      const replaced = await this.#replace(segment, [whole], "whole segment");
      if (replaced.length === 0) return [];
      repaired.push(...replaced);
    }
    return repaired;
  }

  async #replace(
    segment: Segment,
    corruptRanges: readonly CorruptRange[],
    rule: RepairRule,
  ): Promise<readonly MissingRange[]> {
    const log = this.#log;
    // Retention may have deleted the segment.
    if (!log.segments.list.includes(segment)) return [];
    const { disk } = this.#dependencies;
    const { directory } = log;
    const found = await repairSegment(this.#dependencies, segment, this.#fetch, {
      directory,
      rule,
      gaps: corruptRanges.map((corruptRange) => this.#gap(corruptRange)),
      endOffset: log.segments.endOffsetOf(segment, log.logEndOffset),
      epochAt: (offset) => log.leaderEpochAt(offset),
    });
    if (found === null) return [];
    const isReplaced = await log.rewriter.replaceRepairedSegment(segment, {
      nextOffset: found.nextOffset,
      corruptRanges: found.remaining,
      swapFiles: () => swapSegments(disk, directory, [segment.baseOffset]),
    });
    return isReplaced ? found.repaired.map(({ range }) => range) : [];
  }

  #gap(corruptRange: CorruptRange): Gap {
    const log = this.#log;
    const { endOffset } = corruptRange;
    // Anchor just after the corrupt range, or on the last offset if the range ends the log. That is
    // the earliest record that a lagging replica must have.
    const anchorOffset = Math.min(endOffset, log.logEndOffset - 1);
    const anchor = { offset: anchorOffset, leaderEpoch: log.leaderEpochAt(anchorOffset) };
    const offset = Math.max(corruptRange.offset, log.logStartOffset);
    return { ...corruptRange, range: { offset, endOffset, anchor } };
  }
}
