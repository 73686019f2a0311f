import { assert } from "../../../base/assert.ts";
import {
  type DeadLetters,
  DELIVERY_STATES,
  type ShareState,
  type StateBatch,
} from "../contract.ts";
import {
  type Acknowledgement,
  type AcknowledgeType,
  checkAcknowledgements,
} from "./acknowledgement.ts";
import {
  acquire,
  type AcquiredRecords,
  type AcquisitionLimits,
  type LogContents,
  offsetsToRead,
} from "./acquisition.ts";
import {
  isComplete,
  type Lock,
  type Offsets,
  type Range,
  Ranges,
  setState,
  sizeOf,
  type StoredState,
} from "./ranges.ts";

/** The group's configs that decide what becomes of a record. */
export interface DeliveryRules {
  readonly deliveryCountLimit: number;
  readonly allowsRenew: boolean;
  readonly hasDeadLetterTopic: boolean;
}

/** A change of state that the caller must store, and then pass to `onWritten`. */
export interface Change {
  readonly state: Pick<ShareState, "startOffset" | "deliveryCompleteCount" | "batches">;
  readonly outcomes: readonly Outcome[];
}

interface Outcome {
  readonly range: Range;
  readonly stored: StoredState;
  /** Whether the change waits for its write, and is undone if that fails. */
  readonly isPending: boolean;
  readonly cause: DeadLetters["cause"];
  /** Whether the change gives the records up, in a group that has no dead-letter topic. */
  readonly isDropped: boolean;
}

/**
 * The state of one share partition, with no I/O (Kafka's SharePartition).
 *
 * Acquisitions are not stored, so a new leader delivers those records again with the same delivery
 * count. An acknowledgement takes effect once it is stored. An expired lock takes effect at once.
 */
export class SharePartitionCore {
  readonly #ranges: Ranges;

  /** `batches` are sorted, and do not overlap. */
  constructor(startOffset: number, batches: readonly StateBatch[]) {
    const ranges = (this.#ranges = new Ranges(startOffset));
    for (const batch of batches) {
      for (const unread of ranges.overlapping(batch)) {
        const range = ranges.isolate(unread, batch);
        setState(range, { kind: storedStateOf(batch.deliveryState) });
        range.deliveryCount = batch.deliveryCount;
        range.batch = batch;
      }
    }
    ranges.advance();
  }

  /** The first offset whose delivery is not complete. */
  get startOffset(): number {
    return this.#ranges.startOffset;
  }

  /** The number of offsets that count against the limit on locks. */
  get inFlightCount(): number {
    return this.#ranges.endOffset - this.#ranges.startOffset;
  }

  /** The time at which the next lock expires, or Infinity. */
  get nextExpiryMs(): number {
    let expiresMs = Infinity;
    for (const { state } of this.#ranges.all) {
      if (state.kind === "acquired") expiresMs = Math.min(expiresMs, state.lock.expiresMs);
    }
    return expiresMs;
  }

  /** Returns the dead letters that an earlier leader has left unfinished. Their cause is not stored. */
  unfinishedDeadLetters({ deliveryCountLimit }: DeliveryRules): DeadLetters[] {
    return this.#ranges.all
      .filter(({ state }) => state.kind === "archiving")
      .map((range) =>
        lettersOf(range, range.deliveryCount >= deliveryCountLimit ? "delivery-limit" : "rejected"),
      );
  }

  offsetsToRead(limits: AcquisitionLimits): Offsets | null {
    return offsetsToRead(this.#ranges, limits);
  }

  acquire(read: LogContents, limits: AcquisitionLimits, lock: Lock): AcquiredRecords[] {
    return acquire(this.#ranges, read, limits, lock);
  }

  /** Forgets the records that retention or DeleteRecords has removed. */
  removeBelow(logStartOffset: number): void {
    this.#ranges.advance(logStartOffset);
  }

  /**
   * Applies the acknowledgements of the member in `lock`, which is what a renewed record gets. Throws
   * KafkaError, and changes nothing, if one of them is invalid.
   */
  acknowledge(
    acknowledgements: readonly Acknowledgement[],
    lock: Lock,
    rules: DeliveryRules,
  ): Change {
    checkAcknowledgements(this.#ranges, lock.memberId, acknowledgements, rules.allowsRenew);
    const outcomes: Outcome[] = [];
    for (const { type, ...offsets } of acknowledgements) {
      for (const whole of this.#ranges.overlapping(offsets)) {
        const range = this.#ranges.isolate(whole, offsets);
        if (type === "renew") setState(range, { kind: "acquired", lock });
        else outcomes.push(settle(range, type, rules));
      }
    }
    return this.#changeOf(outcomes);
  }

  /** Releases every record that a member holds. */
  releaseAll(memberId: string, rules: DeliveryRules): Change {
    const held = this.#acquired((lock) => lock.memberId === memberId);
    return this.#changeOf(held.map((range) => settle(range, "release", rules)));
  }

  /** Releases the records whose locks have expired. */
  expire(nowMs: number, rules: DeliveryRules): Change {
    const expired = this.#acquired(({ expiresMs }) => expiresMs <= nowMs);
    return this.#changeOf(
      expired.map((range) => {
        const stored = storedAfter("release", range, rules);
        return applyNow(range, stored, stored === "archived");
      }),
    );
  }

  /** Completes the records that were written to the dead-letter topic, or could not be. */
  archive(letters: DeadLetters): Change {
    const ranges = this.#ranges.overlapping(letters);
    return this.#changeOf(ranges.map((range) => applyNow(range, "archived", false)));
  }

  /** Finishes a change, and returns the dead letters that the caller must now write and `archive`. */
  onWritten({ outcomes }: Change, isStored: boolean): DeadLetters[] {
    const letters: DeadLetters[] = [];
    for (const { range, stored, isPending, cause } of outcomes) {
      if (isPending) {
        const { state } = range;
        assert(state.kind === "settling", "only its own write ends the settling of a record");
        setState(range, isStored ? { kind: stored } : { kind: "acquired", lock: state.lock });
      }
      if (stored === "archiving" && (isStored || !isPending)) letters.push(lettersOf(range, cause));
    }
    this.#ranges.advance();
    return letters;
  }

  #acquired(matches: (lock: Lock) => boolean): Range[] {
    return this.#ranges.all.filter(({ state }) => state.kind === "acquired" && matches(state.lock));
  }

  /** The start offset is the one from before the change, which may yet be undone. */
  #changeOf(outcomes: readonly Outcome[]): Change {
    let deliveryCompleteCount = 0;
    for (const range of this.#ranges.all) {
      const { state } = range;
      const kind = state.kind === "settling" ? state.outcome : state.kind;
      if (isComplete(kind)) deliveryCompleteCount += sizeOf(range);
    }
    const batches = outcomes.map(({ range, stored }) => ({
      firstOffset: range.firstOffset,
      lastOffset: range.lastOffset,
      deliveryState: DELIVERY_STATES[stored],
      deliveryCount: range.deliveryCount,
    }));
    return { outcomes, state: { startOffset: this.startOffset, deliveryCompleteCount, batches } };
  }
}

type FinalType = Exclude<AcknowledgeType, "renew">;

function settle(range: Range, type: FinalType, rules: DeliveryRules): Outcome {
  const { state } = range;
  assert(state.kind === "acquired", "only an acquired record is acknowledged");
  const stored = storedAfter(type, range, rules);
  setState(range, { kind: "settling", lock: state.lock, outcome: stored });
  const cause = type === "reject" ? "rejected" : "delivery-limit";
  const isDropped = stored === "archived" && type !== "gap";
  return { range, stored, isPending: true, cause, isDropped };
}

function applyNow(range: Range, stored: StoredState, isDropped: boolean): Outcome {
  setState(range, { kind: stored });
  return { range, stored, isPending: false, cause: "delivery-limit", isDropped };
}

function storedAfter(type: FinalType, { deliveryCount }: Range, rules: DeliveryRules): StoredState {
  if (type === "accept") return "acknowledged";
  if (type === "gap") return "archived";
  if (type === "release" && deliveryCount < rules.deliveryCountLimit) return "available";
  return rules.hasDeadLetterTopic ? "archiving" : "archived";
}

function storedStateOf(deliveryState: number): StoredState {
  const states = ["archiving", "acknowledged", "archived"] as const;
  return states.find((state) => DELIVERY_STATES[state] === deliveryState) ?? "available";
}

function lettersOf(range: Range, cause: DeadLetters["cause"]): DeadLetters {
  const { firstOffset, lastOffset, deliveryCount } = range;
  return { firstOffset, lastOffset, deliveryCount, cause };
}
