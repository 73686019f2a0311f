import { assert, must } from "../../../base/assert.ts";
import { partitionPoint } from "../../../base/binary-search.ts";

/** A member's hold on records. */
export interface Lock {
  readonly memberId: string;
  readonly expiresMs: number;
}

/** The states that the share coordinator stores. */
export type StoredState = "available" | "archiving" | "acknowledged" | "archived";

/** The state of a record in a share partition. */
export type RecordState =
  /** The leader has not read it, and no state is stored for it. */
  | { readonly kind: "unread" }
  /** It waits for its next delivery. */
  | { readonly kind: "available" }
  | { readonly kind: "acquired"; readonly lock: Lock }
  /** Its member has acknowledged it, and `outcome` is being stored. If that fails, the member keeps it. */
  | { readonly kind: "settling"; readonly lock: Lock; readonly outcome: StoredState }
  /** It is being written to the dead-letter topic. */
  | { readonly kind: "archiving" }
  /** A member has accepted it. */
  | { readonly kind: "acknowledged" }
  /** It was rejected, has reached the limit of deliveries, was aborted, or is not in the log. */
  | { readonly kind: "archived" };

const NEXT_STATES: Readonly<Record<RecordState["kind"], readonly RecordState["kind"][]>> = {
  unread: ["available", "archiving", "acknowledged", "archived"],
  available: ["acquired", "archived"],
  acquired: ["acquired", "settling", "available", "archiving", "archived"],
  settling: ["acquired", "available", "archiving", "acknowledged", "archived"],
  archiving: ["archived"],
  acknowledged: [],
  archived: [],
};

/** Consecutive offsets. Both ends are inclusive. */
export interface Offsets {
  readonly firstOffset: number;
  readonly lastOffset: number;
}

/** Consecutive offsets that have the same state. Only `setState` and Ranges change it. */
export interface Range {
  firstOffset: number;
  lastOffset: number;
  state: RecordState;
  deliveryCount: number;
  /**
   * The offsets that were first delivered together with these (Kafka's InFlightBatch). They are
   * delivered again together, until they near the limit of deliveries.
   */
  batch: Offsets;
}

export function sizeOf({ firstOffset, lastOffset }: Offsets): number {
  return lastOffset - firstOffset + 1;
}

export function isComplete(kind: RecordState["kind"]): boolean {
  return kind === "acknowledged" || kind === "archived";
}

export function isAcquirable({ state }: Range): boolean {
  return state.kind === "unread" || state.kind === "available";
}

export function setState(range: Range, state: RecordState): void {
  assert(
    NEXT_STATES[range.state.kind].includes(state.kind),
    "a record of a share partition changes its state only in a permitted way",
    () => ({ range, to: state }),
  );
  range.state = state;
}

/**
 * The state of every offset from a share partition's start offset on.
 *
 * Invariant: the ranges are sorted and leave no offset out, and the last one is unread and endless.
 */
export class Ranges {
  readonly #ranges: Range[];

  constructor(startOffset: number) {
    const batch = { firstOffset: startOffset, lastOffset: Infinity };
    this.#ranges = [{ ...batch, state: { kind: "unread" }, deliveryCount: 0, batch }];
  }

  get all(): readonly Range[] {
    return this.#ranges;
  }

  get startOffset(): number {
    return this.#at(0).firstOffset;
  }

  /** The offset from which on all records are unread. */
  get endOffset(): number {
    return this.#at(this.#ranges.length - 1).firstOffset;
  }

  /** Returns the range of an offset, or the first range if the offset is below the start offset. */
  rangeOf(offset: number): Range {
    return this.#at(this.#indexOf(offset));
  }

  /** Returns the ranges that have any of the offsets. */
  overlapping({ firstOffset, lastOffset }: Offsets): Range[] {
    if (lastOffset < Math.max(firstOffset, this.startOffset)) return [];
    return this.#ranges.slice(this.#indexOf(firstOffset), this.#indexOf(lastOffset) + 1);
  }

  /** Splits off the part of a range that lies within `offsets`, and returns that part. */
  isolate(range: Range, { firstOffset, lastOffset }: Offsets): Range {
    const rest = firstOffset > range.firstOffset ? this.#split(range, firstOffset) : range;
    if (lastOffset < rest.lastOffset) this.#split(rest, lastOffset + 1);
    return rest;
  }

  /** Moves the start offset to `offset` if it is lower, and then past all complete records. */
  advance(offset = 0): void {
    const keptIndex = this.#ranges.findIndex(
      ({ lastOffset, state }) => lastOffset >= offset && !isComplete(state.kind),
    );
    this.#ranges.splice(0, keptIndex);
    const first = this.#at(0);
    first.firstOffset = Math.max(first.firstOffset, offset);
  }

  /** Ends a range before `offset`, and returns a new range for the rest. */
  #split(range: Range, offset: number): Range {
    const { kind } = range.state;
    // A write that is in flight refers to its ranges, and would miss the new one.
    assert(
      kind !== "settling" && kind !== "archiving",
      "a range that is being written stays whole",
    );
    assert(offset > range.firstOffset && offset <= range.lastOffset, "a split leaves two ranges");
    const rest = { ...range, firstOffset: offset };
    this.#ranges.splice(this.#indexOf(offset) + 1, 0, rest);
    range.lastOffset = offset - 1;
    return rest;
  }

  #indexOf(offset: number): number {
    return partitionPoint(this.#ranges, ({ lastOffset }) => lastOffset < offset);
  }

  #at(index: number): Range {
    return must(this.#ranges[index], "the ranges cover every offset from the start offset on");
  }
}
