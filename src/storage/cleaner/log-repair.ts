import type { Clock } from "../../base/clock.ts";
import { type Disk, DiskError, isShortage } from "../../base/disk.ts";
import type { Log } from "../log/log.ts";
import { isOutrun } from "./log-cleaner.ts";
import type { Segment } from "../segment/segment.ts";
import type { DamagedStretch } from "../segment/corruption.ts";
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
 * Puts the batches of one replica in the place of what is damaged in the log, as far as it has them (R10). What
 * lies around them stays, damage that nobody can repair included. Returns the offsets that can be read again.
 * A write or sync that the disk refuses fails the log (R9), unless there was no room. Throws KafkaError when the log
 * is closed or has failed, DiskError.
 */
export function repairLog(
  dependencies: LogRepairDependencies,
  log: Log,
  fetch: FetchMissing,
): Promise<readonly MissingRange[]> {
  return log.rewrites.run(async () => {
    const repaired: MissingRange[] = [];
    try {
      for (const { baseOffset } of log.segments.list) {
        const segment = await inactiveSegment(log, baseOffset);
        if (segment === null) continue;
        repaired.push(...(await new SegmentRepair(dependencies, log, fetch).repair(segment)));
      }
      return repaired;
    } catch (error) {
      if (error instanceof DiskError && isFinal(error)) log.fail(error);
      throw error;
    }
  });
}

/** What is damaged may not even be readable, and its files may have gone meanwhile. */
function isFinal(error: DiskError): boolean {
  return error.operation !== "read" && !isShortage(error) && !isOutrun(error);
}

/** The segment that begins there, if something in it is damaged: an active one takes no more batches then. */
async function inactiveSegment(log: Log, baseOffset: number): Promise<Segment | null> {
  const segment = log.segments.list.find((each) => each.baseOffset === baseOffset);
  if (segment === undefined || damageIn(log, segment).length === 0) return null;
  return (await log.retireSegment(segment)) ? segment : null;
}

/** What lies wholly below the log's start is nobody's any more. */
function damageIn(log: Log, { damage }: Segment): readonly DamagedStretch[] {
  return damage.all.filter(({ endOffset }) => endOffset > log.logStartOffset);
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
    const stretches = damageIn(this.#log, segment);
    if (!this.#log.isCompacted) return await this.#replace(segment, stretches, "gapless");
    const repaired = await this.#replace(segment, stretches, "same batch");
    return repaired.length > 0 ? repaired : await this.#replaceFrom(segment);
  }

  /**
   * Replicas compact by themselves: another one may still have a value whose tombstone is gone here. So all that
   * may have been compacted since is taken from it as well, the newest segment first: at each moment no
   * older record of a key has lost what came after it.
   */
  async #replaceFrom({ baseOffset: firstOffset }: Segment): Promise<readonly MissingRange[]> {
    const log = this.#log;
    await log.forgetCleaning(firstOffset);
    const { list } = log.segments;
    const repaired: MissingRange[] = [];
    for (const segment of list.toReversed()) {
      if (segment.state !== "inactive" || segment.baseOffset < firstOffset) continue;
      const endOffset = log.segments.endOffsetOf(segment, log.logEndOffset);
      const all = { position: 0, endPosition: segment.writtenBytes, offset: segment.baseOffset };
      const whole = { ...all, endOffset, reason: "it is damaged, or was compacted otherwise" };
      const replaced = await this.#replace(segment, [whole], "whole segment");
      if (replaced.length === 0) return [];
      repaired.push(...replaced);
    }
    return repaired;
  }

  async #replace(
    segment: Segment,
    stretches: readonly DamagedStretch[],
    rule: RepairRule,
  ): Promise<readonly MissingRange[]> {
    const log = this.#log;
    // Retention may have taken it.
    if (!log.segments.list.includes(segment)) return [];
    const { disk } = this.#dependencies;
    const { directory } = log;
    const found = await repairSegment(this.#dependencies, segment, this.#fetch, {
      directory,
      rule,
      gaps: stretches.map((stretch) => this.#gap(stretch)),
      endOffset: log.segments.endOffsetOf(segment, log.logEndOffset),
      epochAt: (offset) => log.leaderEpochAt(offset),
    });
    if (found === null) return [];
    const isReplaced = await log.replaceDamaged(segment, found.left, () =>
      swapSegments(disk, directory, [segment.baseOffset]),
    );
    return isReplaced ? found.repaired.map(({ range }) => range) : [];
  }

  #gap(stretch: DamagedStretch): Gap {
    const log = this.#log;
    const { endOffset } = stretch;
    // Behind the stretch, unless the log ends there: a follower that lags has that before it has more.
    const anchorOffset = Math.min(endOffset, log.logEndOffset - 1);
    const anchor = { offset: anchorOffset, leaderEpoch: log.leaderEpochAt(anchorOffset) };
    const offset = Math.max(stretch.offset, log.logStartOffset);
    return { ...stretch, range: { offset, endOffset, anchor } };
  }
}
