import { ACKNOWLEDGE_TYPES } from "../../../../src/protocol/messages/79-share-acknowledge.ts";
import type { CheckResult } from "../../../../src/sim/runtime/check-result.ts";
import type { Coverage } from "./coverage.ts";
import type { GroupOptions, SharePlan } from "./plan.ts";
import type { StoredProgress } from "./state-log.ts";

/** The types of acknowledgement, indexed by their code. */
export const ACKNOWLEDGE_TYPES = ["gap", "accept", "release", "reject", "renew"] as const;
export type AcknowledgeType = (typeof ACKNOWLEDGE_TYPES)[number];

/** A member's share session on one broker, to which that broker ties the member's locks. */
export interface Holder {
  readonly memberId: string;
  /** False once the session or its connection has ended, which may release its records. */
  isOpen(): boolean;
}

/** A ShareFetch that has acquired records. The broker acquired them between `sentMs` and now. */
export interface Fetch {
  readonly holder: Holder;
  readonly sentMs: number;
  /**
   * Identifies one broker's uninterrupted time as the partition's leader. Null if the request did
   * not lie within one, or if the controller has elected another leader.
   */
  readonly leadership: object | null;
}

/** One offset that a ShareFetch response lists as acquired. */
export interface Acquired {
  readonly offset: number;
  readonly deliveryCount: number;
  /** The digest of the record, or null if the response has no record for this offset. */
  readonly digest: string | null;
}

/** "failed" is known to have had no effect. "unknown" may have had one, now or later. */
export type AcknowledgeOutcome = "succeeded" | "failed" | "unknown";

/** A view of the partition's committed log for the checks. Each call reads the current log. */
export interface LogView {
  endOffset(): number;
  digestAt(offset: number): string | undefined;
  /** "removed" includes records that compaction is allowed to remove. */
  statusAt(offset: number): "shown" | "open" | "aborted" | "marker" | "removed";
}

export interface DeliveryWorld {
  readonly result: CheckResult;
  readonly coverage: Coverage;
  readonly log: LogView;
  readonly nowMs: () => number;
  /** Whether a power loss that the profile does not cover may have removed committed records. */
  readonly isWaived: () => boolean;
}

export interface DeliveryOptions extends Omit<GroupOptions, "hasDeadLetters"> {
  /** The partition's name in findings. */
  readonly name: string;
  /** In the kafka profile, a deposed leader may deliver what the group has accepted on its successor. */
  readonly profile: SharePlan["profile"];
}

interface Delivery extends Fetch {
  readonly deliveryCount: number;
  /** The member is certain to hold the record before this time, unless its session ends. */
  heldUntilMs: number;
}

interface SentAcknowledgement {
  readonly type: AcknowledgeType;
  readonly sentMs: number;
  outcome: AcknowledgeOutcome;
}

/** A ShareFetch without a response. It may have used up one attempt of each record below `endOffset`. */
interface LostFetch {
  readonly sentMs: number;
  endMs: number;
  endOffset: number;
}

interface RecordHistory {
  readonly deliveries: Delivery[];
  readonly acknowledgements: SentAcknowledgement[];
  /** When an accept or a reject first succeeded. */
  settledMs: number;
  /** Whether the share coordinator has stored that the record is not to be delivered again. */
  isFinished: boolean;
}

/**
 * Checks the deliveries of one share partition. It knows what the members sent and received, the
 * partition's log and the stored progress, and nothing of the leader's state.
 */
export class Deliveries {
  readonly #world: DeliveryWorld;
  readonly #options: DeliveryOptions;
  readonly #records = new Map<number, RecordHistory>();
  readonly #lostFetches: LostFetch[] = [];
  /** By offset: when a record that the group had to deliver was stored as finished. */
  readonly #passedMs = new Map<number, number>();
  /**
   * The group's first start offset. With `latest`, it is null until the first delivery. In the kafka
   * profile it is null until one is stored, because until then each new leader starts at its log end.
   */
  #firstOffset: number | null;
  /** The max start offset that was stored. */
  #startOffset = 0;

  constructor(world: DeliveryWorld, options: DeliveryOptions) {
    this.#world = world;
    this.#options = options;
    this.#firstOffset = options.offsetReset === "earliest" ? 0 : null;
  }

  /** Notes and checks an offset that a member has just received. */
  onAcquired(fetch: Fetch, acquired: Acquired): void {
    const { offset, deliveryCount } = acquired;
    const delivery = { ...fetch, deliveryCount, heldUntilMs: fetch.sentMs + this.#options.lockMs };
    if (this.#options.profile === "durable") this.#firstOffset ??= offset;
    if (!this.#world.isWaived()) {
      this.#checkRecord(acquired);
      this.#checkDelivery(offset, delivery);
    }
    this.#historyOf(offset).deliveries.push(delivery);
  }

  /** Notes a ShareFetch that got no response. Call the result once the broker can no longer execute it. */
  onFetchLost(sentMs: number): () => void {
    const lost = { sentMs, endMs: Infinity, endOffset: Infinity };
    this.#lostFetches.push(lost);
    return () => {
      lost.endMs = this.#world.nowMs();
      lost.endOffset = this.#world.log.endOffset();
    };
  }

  /** Notes an acknowledgement that is about to be sent. Call the result with its outcome. */
  onAcknowledge(
    holder: Holder,
    offset: number,
    type: AcknowledgeType,
  ): (outcome: AcknowledgeOutcome) => void {
    const history = this.#historyOf(offset);
    const sent: SentAcknowledgement = { type, sentMs: this.#world.nowMs(), outcome: "unknown" };
    history.acknowledgements.push(sent);
    const own = history.deliveries.filter((each) => each.holder.memberId === holder.memberId);
    if (type !== "renew") for (const delivery of own) delivery.heldUntilMs = 0;
    return (outcome) => {
      sent.outcome = outcome;
      if (outcome !== "succeeded") return;
      if (type === "accept" || type === "reject") this.#onSettled(holder, offset, type);
      // A lock that may have expired first is not known to be renewed.
      for (const delivery of own.filter((each) => this.#isHeld(each)))
        delivery.heldUntilMs = sent.sentMs + this.#options.lockMs;
    };
  }

  /** Whether the session is certain to hold the record now, if the leader has not changed. */
  holds(holder: Holder, offset: number): boolean {
    const { deliveries } = this.#historyOf(offset);
    return deliveries.some((each) => each.holder === holder && this.#isHeld(each));
  }

  /** Applies a record that was committed to `__share_group_state`. */
  onStored({
    startOffset,
    finishedOffsets,
  }: Pick<StoredProgress, "startOffset" | "finishedOffsets">): void {
    if (this.#world.isWaived()) return;
    if (startOffset >= 0) this.#firstOffset ??= startOffset;
    const from = Math.max(this.#startOffset, this.#firstOffset ?? 0);
    for (let offset = from; offset < startOffset; offset += 1) this.#onFinished(offset);
    this.#startOffset = Math.max(from, startOffset);
    for (const offset of finishedOffsets) this.#onFinished(offset);
  }

  /**
   * Checks that the group had a reason for each record that it has passed (invariant
   * `no-record-passed-over`). Call it once every request has its outcome: a delivery can use up the
   * last attempt before its response arrives.
   */
  checkPassed(): void {
    const { result, coverage } = this.#world;
    for (const [offset, passedMs] of this.#passedMs) {
      const isAcknowledged = this.#mayBeAcknowledged(offset, ["accept", "reject"], passedMs);
      if (!isAcknowledged) coverage["passed at the limit"] += 1;
      result.check(
        "no-record-passed-over",
        isAcknowledged || this.#mayBeExhausted(offset, passedMs),
        () => `The group passed ${this.#describe(offset)} at ${Math.round(passedMs)} ms`,
      );
    }
  }

  /** Checks that a dead letter's record was rejected or has reached the limit (invariant `dead-letters-match`). */
  checkDeadLetter(offset: number): void {
    this.#world.result.check(
      "dead-letters-match",
      this.#mayBeAcknowledged(offset, ["reject"], Infinity) ||
        this.#mayBeExhausted(offset, Infinity),
      () => `There is a dead letter for ${this.#describe(offset)}`,
    );
  }

  /**
   * Describes the first record that the group has yet to finish, or returns null. A leader may give
   * up a record at the limit without storing that.
   */
  describeUnfinished(): string | null {
    const { log } = this.#world;
    if (this.#firstOffset === null) return null;
    for (let offset = this.#startOffset; offset < log.endOffset(); offset += 1) {
      if (this.#historyOf(offset).isFinished || !this.#mustDeliver(offset)) continue;
      if (!this.#mayBeExhausted(offset, Infinity)) return this.#describe(offset);
    }
    return null;
  }

  #checkRecord({ offset, digest }: Acquired): void {
    const { result, log } = this.#world;
    const status = log.statusAt(offset);
    const text = (): string => `A member received ${this.#describe(offset)}, which is ${status}`;
    if (digest === null) {
      result.check("no-silent-gap", !this.#mustDeliver(offset), () => `${text()}, as a gap`);
      return;
    }
    result.check("records-unaltered", digest === log.digestAt(offset), text);
    if (!this.#options.isReadCommitted) return;
    result.check("no-aborted-reads", status !== "aborted", text);
    result.check("no-precommitted-reads", status !== "open", text);
  }

  #checkDelivery(offset: number, delivery: Delivery): void {
    const { result } = this.#world;
    const { deliveryLimit, profile } = this.#options;
    const { holder, sentMs, leadership, deliveryCount } = delivery;
    const { deliveries, settledMs } = this.#historyOf(offset);
    const text = (): string =>
      `${holder.memberId} got attempt ${deliveryCount}, for a fetch of ${Math.round(sentMs)} ms ` +
      `to a${leadership === null ? " new or deposed" : "n established"} leader, of ${this.#describe(offset)}`;
    result.check("delivery-limit", deliveryCount >= 1 && deliveryCount <= deliveryLimit, text);
    if (leadership !== null || profile === "durable")
      result.check("accepted-never-redelivered", sentMs <= settledMs, text);
    if (leadership === null || !this.#isHeld(delivery)) return;
    const isShared = deliveries.some(
      (other) => other.leadership === leadership && this.#isHeld(other),
    );
    result.check("one-holder-per-record", !isShared, text);
  }

  #onSettled({ memberId }: Holder, offset: number, type: AcknowledgeType): void {
    const { result, nowMs, log, isWaived } = this.#world;
    const history = this.#historyOf(offset);
    history.settledMs = Math.min(history.settledMs, nowMs());
    if (isWaived() || offset < (this.#firstOffset ?? Infinity)) return;
    result.check(
      "accept-is-committed",
      history.isFinished || log.statusAt(offset) === "removed",
      () => `The ${type} of ${memberId} succeeded, but is not stored: ${this.#describe(offset)}`,
    );
  }

  #onFinished(offset: number): void {
    const { coverage, log, nowMs } = this.#world;
    const history = this.#historyOf(offset);
    if (history.isFinished) return;
    history.isFinished = true;
    if (this.#mustDeliver(offset)) this.#passedMs.set(offset, nowMs());
    else if (log.statusAt(offset) === "aborted") coverage["passed as aborted"] += 1;
    else if (history.deliveries.length === 0 && log.statusAt(offset) === "removed")
      coverage["passed as removed"] += 1;
  }

  #mustDeliver(offset: number): boolean {
    const status = this.#world.log.statusAt(offset);
    if (status === "aborted") return !this.#options.isReadCommitted;
    return status === "shown" || status === "open";
  }

  #isHeld({ holder, heldUntilMs }: Delivery): boolean {
    return this.#world.nowMs() < heldUntilMs && holder.isOpen();
  }

  #mayBeAcknowledged(offset: number, types: readonly AcknowledgeType[], byMs: number): boolean {
    return this.#historyOf(offset).acknowledgements.some(
      ({ type, sentMs, outcome }) => types.includes(type) && sentMs <= byMs && outcome !== "failed",
    );
  }

  /**
   * Whether the record can have reached the limit. Deliveries cannot simply be counted: an
   * acquisition is not stored, so a new leader repeats a delivery count, and a lost response hides one.
   */
  #mayBeExhausted(offset: number, byMs: number): boolean {
    const lost = this.#lostFetches.filter((each) => each.sentMs <= byMs && offset < each.endOffset);
    return [{ sentMs: 0, deliveryCount: 0 }, ...this.#historyOf(offset).deliveries].some(
      ({ sentMs, deliveryCount }) =>
        sentMs <= byMs &&
        deliveryCount + lost.filter(({ endMs }) => endMs >= sentMs).length >=
          this.#options.deliveryLimit,
    );
  }

  #historyOf(offset: number): RecordHistory {
    return this.#records.getOrInsertComputed(offset, () => ({
      deliveries: [],
      acknowledgements: [],
      settledMs: Infinity,
      isFinished: false,
    }));
  }

  #describe(offset: number): string {
    const { deliveries, acknowledgements } = this.#historyOf(offset);
    const events = [
      ...deliveries.map(({ sentMs, holder, deliveryCount }) => ({
        sentMs,
        text: `attempt ${deliveryCount} to ${holder.memberId}`,
      })),
      ...acknowledgements.map(({ sentMs, type, outcome }) => ({
        sentMs,
        text: `${type} ${outcome}`,
      })),
    ]
      .toSorted((a, b) => a.sentMs - b.sentMs)
      .map(({ sentMs, text }) => `${Math.round(sentMs)} ms: ${text}`);
    return `offset ${offset} of ${this.#options.name} (${events.join("; ") || "never delivered"})`;
  }
}
