import { assert } from "../../base/assert.ts";

/**
 * A byte range of a segment file that holds no valid batch, with the offsets that it should hold.
 * The bytes stay on disk until they are repaired from another replica (rule `repair-from-replica`).
 */
export interface CorruptRange {
  readonly position: number;
  /**
   * End of the corrupt bytes (exclusive): the start of the next valid batch, or the end of the
   * file.
   */
  readonly endPosition: number;
  /** The first unreadable offset, which follows the preceding valid batch. */
  readonly offset: number;
  /**
   * End of the unreadable offsets (exclusive): the base offset of the next valid batch, or the end
   * of the segment.
   */
  readonly endOffset: number;
  readonly reason: string;
}

/**
 * The content of the segment file that stands in for missing segments. It is shorter than a batch
 * header, so no intact segment has this size.
 */
export const MISSING_SEGMENT_PLACEHOLDER = Buffer.from(
  "missing segment, awaiting repair\n",
  "utf8",
);

/** Returns the corrupt range of a placeholder that stands in for the given offsets. */
export function placeholderRange(offset: number, endOffset: number): CorruptRange {
  const endPosition = MISSING_SEGMENT_PLACEHOLDER.length;
  return { position: 0, endPosition, offset, endOffset, reason: "a segment is missing" };
}

/** Whether the batches of a corrupt range are absent from the disk, as opposed to unreadable. */
export function isMissingRange({ position, endPosition }: CorruptRange): boolean {
  const isPlaceholder = position === 0 && endPosition === MISSING_SEGMENT_PLACEHOLDER.length;
  return position === endPosition || isPlaceholder;
}

/**
 * The known corrupt ranges of one segment. Recovery adds those that it finds below the recovery
 * point. Reads and index rebuilds add more later. Reading an offset inside a range fails with
 * CORRUPT_MESSAGE, while the batches around it are still served.
 */
export class CorruptRanges {
  readonly #onFound: () => void;
  /** Sorted by position, and disjoint. */
  #ranges: readonly CorruptRange[] = [];

  /** `onFound` is called synchronously whenever new corruption is added. */
  constructor(onFound: () => void = () => undefined) {
    this.#onFound = onFound;
  }

  get all(): readonly CorruptRange[] {
    return this.#ranges;
  }

  /** Adds a range, merging it with any ranges that it overlaps or touches. */
  add(range: CorruptRange): void {
    // A range may have zero bytes, which means that its batches are missing from the file.
    assert(range.position <= range.endPosition, "a corrupt range must not end before it starts");
    const apart = this.#ranges.filter(
      (one) => one.endPosition < range.position || one.position > range.endPosition,
    );
    const joined = this.#ranges.filter((one) => !apart.includes(one));
    const whole = joined.reduce(
      (all, one) => ({
        position: Math.min(all.position, one.position),
        endPosition: Math.max(all.endPosition, one.endPosition),
        offset: Math.min(all.offset, one.offset),
        endOffset: Math.max(all.endOffset, one.endOffset),
        reason: all.reason,
      }),
      range,
    );
    const isKnown = joined.some((one) => isWithin(whole, one));
    this.#ranges = [...apart, whole].sort((a, b) => a.position - b.position);
    if (!isKnown) this.#onFound();
  }

  /** Returns the corrupt range that contains the offset, or null. */
  at(offset: number): CorruptRange | null {
    return this.#ranges.find((one) => one.offset <= offset && offset < one.endOffset) ?? null;
  }
}

function isWithin(inner: CorruptRange, outer: CorruptRange): boolean {
  return inner.offset >= outer.offset && inner.endOffset <= outer.endOffset;
}
