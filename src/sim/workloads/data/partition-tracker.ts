import {
  batchBaseOffset,
  batchCrc,
  batchLeaderEpoch,
  batchNextOffset,
} from "../../../protocol/records/batch.ts";
import type { PartitionImage } from "../../../server/metadata/image.ts";
import type { Rule, CheckResult } from "../../runtime/check-result.ts";

/** Describes one advance of a leader's high watermark. */
export interface HighWatermarkAdvance {
  readonly highWatermark: number;
  readonly leaderEpoch: number;
  /** The ISR as the leader knows it. */
  readonly isr: readonly number[];
  /** The partition's state in the committed metadata, which the leader may not have applied yet. */
  readonly controllerState: PartitionImage | undefined;
  readonly text: () => string;
}

/**
 * Tracks one partition across all nodes, with a shadow log per replica, and checks the replication
 * invariants that compare replicas.
 */
export class PartitionTracker {
  readonly name: string;
  readonly #result: CheckResult;
  readonly #mayLose: boolean;
  readonly #batches = new ShadowBatches();
  readonly #shadows = new Map<number, ShadowLog>();
  /** The leader's node id for each leader epoch. */
  readonly #leaders = new Map<number, number>();
  /** The nodes that have been followers in each leader epoch. */
  readonly #followers = new Map<number, Set<number>>();
  /** The last batch committed in each leader epoch. */
  readonly #commits = new Map<number, ShadowBatch>();

  constructor(
    result: CheckResult,
    {
      topicId,
      partitionIndex,
      name,
      mayLose,
    }: {
      readonly topicId: string;
      readonly partitionIndex: number;
      readonly name: string;
      readonly mayLose: boolean;
    },
  ) {
    this.#result = result;
    this.#mayLose = mayLose;
    this.name = `${name}-${partitionIndex} (${topicId})`;
  }

  /** The highest high watermark that any leader has reached. */
  get committedEndOffset(): number {
    return this.#lastCommitted()?.nextOffset ?? 0;
  }

  shadow(nodeId: number): ShadowLog {
    let shadow = this.#shadows.get(nodeId);
    if (shadow === undefined) {
      shadow = new ShadowLog();
      this.#shadows.set(nodeId, shadow);
    }
    return shadow;
  }

  /**
   * Checks a log that a node has just opened: it must be a prefix of the earlier log that ends at a
   * batch boundary and includes everything the replica had to keep (invariants
   * `recovery-yields-prefix` and `recovery-keeps-fsynced`).
   */
  onOpen(nodeId: number, logEndOffset: number): void {
    const shadow = this.shadow(nodeId);
    const { endOffset, mustKeepOffset } = shadow;
    if (logEndOffset === 0 && mustKeepOffset === 0) {
      this.#shadows.delete(nodeId);
      return;
    }
    if (!this.#mayLose) {
      this.#result.check(
        "recovery-keeps-fsynced",
        logEndOffset >= mustKeepOffset,
        () =>
          `${this.name}: node ${nodeId} had to keep its log up to offset ${mustKeepOffset}, but recovered only up to ${logEndOffset}`,
      );
    }
    shadow.truncateTo(logEndOffset);
    this.#result.check(
      "recovery-yields-prefix",
      shadow.endOffset === logEndOffset,
      () =>
        `${this.name}: the log of node ${nodeId} ended at offset ${endOffset}, but was recovered to ${logEndOffset}, which is not one of its batch boundaries`,
    );
  }

  /**
   * Releases the nodes that are no longer replicas from keeping their logs. Their shadow logs stay,
   * because a removed replica may act as leader until it learns of the change.
   */
  onReplicas(replicas: readonly number[]): void {
    for (const [nodeId, shadow] of this.#shadows) {
      if (!replicas.includes(nodeId)) shadow.mustKeepOffset = 0;
    }
  }

  /**
   * Records an append and checks it against the other replicas (invariant `replica-log-matching`).
   */
  onAppend(nodeId: number, bytes: Buffer): void {
    const shadow = this.shadow(nodeId);
    const baseOffset = batchBaseOffset(bytes);
    if (baseOffset < shadow.endOffset) this.#rollBack(nodeId, baseOffset);
    const { batch, problem } = this.#batches.intern(bytes, shadow.last);
    this.#result.check(
      "replica-log-matching",
      problem === null,
      () => `${this.name}: on node ${nodeId}, batch ${problem}`,
    );
    shadow.push(batch);
  }

  /**
   * Removes appends that the log rolled back because the disk was full. They were never written or
   * replicated, and their offsets are assigned again.
   */
  #rollBack(nodeId: number, endOffset: number): void {
    const { mustKeepOffset } = this.shadow(nodeId);
    this.#result.check(
      "recovery-keeps-fsynced",
      this.#mayLose || mustKeepOffset <= endOffset,
      () =>
        `${this.name}: node ${nodeId} had to keep its log up to offset ${mustKeepOffset}, but appends at ${endOffset}`,
    );
    const others = [...this.#shadows].filter(([id]) => id !== nodeId);
    for (const batch of this.shadow(nodeId).truncateTo(endOffset)) {
      if (!others.some(([, shadow]) => shadow.has(batch))) this.#batches.forget(batch);
    }
  }

  /** Checks that a truncation removes no committed batch (invariant `no-committed-truncation`). */
  onTruncate(nodeId: number, endOffset: number): void {
    if (this.#mayLose) return;
    const shadow = this.shadow(nodeId);
    let batch = this.#lastCommitted();
    while (batch !== null && batch.nextOffset > shadow.endOffset) batch = batch.previous;
    const isKept = batch === null || !shadow.has(batch) || batch.nextOffset <= endOffset;
    this.#result.check(
      "no-committed-truncation",
      isKept,
      () =>
        `${this.name}: node ${nodeId} truncates to offset ${endOffset}, below the committed offset ${batch?.nextOffset}`,
    );
  }

  onFollower(nodeId: number, leaderEpoch: number): void {
    const followers = this.#followers.get(leaderEpoch) ?? new Set();
    this.#followers.set(leaderEpoch, followers.add(nodeId));
  }

  /**
   * Checks that a new leader is the only one in its epoch and has everything that earlier leaders
   * committed (invariants `one-leader-per-epoch` and `committed-never-lost`).
   */
  onLeader(nodeId: number, leaderEpoch: number): void {
    const known = this.#leaders.get(leaderEpoch) ?? nodeId;
    this.#result.check(
      "one-leader-per-epoch",
      known === nodeId,
      () => `${this.name}: nodes ${known} and ${nodeId} are both leaders in epoch ${leaderEpoch}`,
    );
    this.#leaders.set(leaderEpoch, nodeId);
    const needed = this.#lastCommitted(leaderEpoch);
    if (needed === null) return;
    const hasAll = this.shadow(nodeId).has(needed);
    if (!this.#mayLose) {
      const text = (): string =>
        `${this.name}: node ${nodeId} is the leader in epoch ${leaderEpoch} but lacks the committed offset ${needed.nextOffset - 1}`;
      this.#result.check("committed-never-lost", hasAll, text);
    } else if (!hasAll) this.#commits.clear();
  }

  onCommitted(nodeId: number, committed: HighWatermarkAdvance): void {
    const { highWatermark, leaderEpoch, isr, text } = committed;
    const batch = this.shadow(nodeId).endingAt(highWatermark);
    if (batch === null) return;
    this.#commits.set(leaderEpoch, batch);
    const followers = this.#followers.get(leaderEpoch);
    for (const id of isr) {
      const hasFollowed = id === nodeId || followers?.has(id) === true;
      this.#result.check(
        "same-epoch-progress",
        hasFollowed,
        () => `${text()}: node ${id} has not been a follower in that epoch`,
      );
    }
    if (this.#mayLose) return;
    for (const id of isr) {
      this.#checkHas("committed-on-all-isr", id, batch, text);
      if (committed.controllerState?.replicas.includes(id) !== true) continue;
      const shadow = this.shadow(id);
      shadow.mustKeepOffset = Math.max(shadow.mustKeepOffset, highWatermark);
    }
    for (const [epoch, leaderId] of this.#leaders) {
      if (epoch > leaderEpoch) this.#checkHas("committed-never-lost", leaderId, batch, text);
    }
    if (committed.controllerState !== undefined)
      this.#checkControllerState(committed, committed.controllerState, batch);
  }

  /**
   * Checks a committed batch against the ISR and ELR in the committed metadata, which the leader
   * may not have applied yet.
   */
  #checkControllerState(
    { leaderEpoch, text }: HighWatermarkAdvance,
    controllerState: PartitionImage,
    batch: ShadowBatch,
  ): void {
    for (const id of controllerState.isr) {
      this.#checkHas("strong-isr", id, batch, text);
      if (controllerState.leaderEpoch === leaderEpoch) this.#checkHas("weak-isr", id, batch, text);
      // This includes a replica that the leader proposed and whose addition it has not yet seen
      // confirmed.
      this.#checkHas("high-watermark-covers-pending-isr", id, batch, text);
    }
    for (const id of controllerState.eligibleLeaderReplicas)
      this.#checkHas("elr-has-committed", id, batch, text);
  }

  /** Checks that the node has every committed batch, and reports a violation of `rule` if not. */
  checkHasCommitted(rule: Rule, nodeId: number, text: () => string): void {
    const needed = this.#lastCommitted();
    if (needed !== null && !this.#mayLose) this.#checkHas(rule, nodeId, needed, text);
  }

  #checkHas(rule: Rule, nodeId: number, batch: ShadowBatch, text: () => string): void {
    this.#result.check(
      rule,
      this.shadow(nodeId).has(batch),
      () =>
        `${text()}: node ${nodeId} lacks offset ${batch.nextOffset - 1} of epoch ${batch.leaderEpoch}`,
    );
  }

  /** The last batch committed in any epoch before `leaderEpoch`, or null if there is none. */
  #lastCommitted(leaderEpoch = Infinity): ShadowBatch | null {
    let last: ShadowBatch | null = null;
    for (const [epoch, batch] of this.#commits) {
      if (epoch < leaderEpoch && batch.nextOffset > (last?.nextOffset ?? 0)) last = batch;
    }
    return last;
  }
}

/**
 * One batch of a partition. All shadow logs that contain the batch share this object, so two logs
 * with the same last batch are equal up to it.
 */
export interface ShadowBatch {
  readonly baseOffset: number;
  readonly nextOffset: number;
  readonly leaderEpoch: number;
  readonly crc: number;
  /** The preceding batch, or null if every log seen with this batch starts with it. */
  previous: ShadowBatch | null;
}

/**
 * All batches ever appended to any replica of a partition, one object per base offset and leader
 * epoch.
 */
class ShadowBatches {
  readonly #byOffset = new Map<number, ShadowBatch[]>();

  /**
   * Returns the shared object for a batch, creating it if it is new. `problem` describes any
   * conflict with an earlier batch of the same offset and epoch (invariant `replica-log-matching`).
   */
  intern(
    bytes: Buffer,
    previous: ShadowBatch | null,
  ): { readonly batch: ShadowBatch; readonly problem: string | null } {
    const baseOffset = batchBaseOffset(bytes);
    const leaderEpoch = batchLeaderEpoch(bytes);
    const crc = batchCrc(bytes);
    const known = this.#byOffset.get(baseOffset) ?? [];
    const found = known.find((batch) => batch.leaderEpoch === leaderEpoch);
    if (found === undefined) {
      const nextOffset = batchNextOffset(bytes);
      const batch = { baseOffset, nextOffset, leaderEpoch, crc, previous };
      known.push(batch);
      this.#byOffset.set(baseOffset, known);
      return { batch, problem: null };
    }
    const isSame = found.crc === crc;
    const hasSamePredecessor =
      previous === null || found.previous === null || found.previous === previous;
    found.previous ??= previous;
    if (isSame && hasSamePredecessor) return { batch: found, problem: null };
    const what = isSame
      ? "follows a different batch than on another replica"
      : "has different bytes than on another replica";
    return { batch: found, problem: `${baseOffset}/${leaderEpoch} ${what}` };
  }

  /** Forgets a batch that was rolled back before it was written or replicated. */
  forget({ baseOffset, leaderEpoch }: ShadowBatch): void {
    const known = this.#byOffset.get(baseOffset) ?? [];
    this.#byOffset.set(
      baseOffset,
      known.filter((batch) => batch.leaderEpoch !== leaderEpoch),
    );
  }
}

/**
 * A model of one replica's log, kept up to date by observing the calls to the real log. It outlives
 * the process, so recovery can be checked against it.
 */
export class ShadowLog {
  #batches: ShadowBatch[] = [];
  #startOffset = 0;
  /**
   * The offset up to which the replica must keep its log through any crash, given the run's config.
   */
  mustKeepOffset = 0;

  get endOffset(): number {
    return this.#batches.at(-1)?.nextOffset ?? this.#startOffset;
  }

  get last(): ShadowBatch | null {
    return this.#batches.at(-1) ?? null;
  }

  push(batch: ShadowBatch): void {
    this.#batches.push(batch);
  }

  /** Removes and returns the batches that end after `endOffset`. */
  truncateTo(endOffset: number): readonly ShadowBatch[] {
    let count = this.#batches.length;
    while (count > 0 && (this.#batches[count - 1]?.nextOffset ?? 0) > endOffset) count -= 1;
    this.mustKeepOffset = Math.min(this.mustKeepOffset, endOffset);
    return this.#batches.splice(count);
  }

  /** Empties the log and restarts it at `offset`. */
  beginAt(offset: number): void {
    this.#batches = [];
    this.#startOffset = offset;
  }

  /** The batch whose next offset is `offset`, or null if there is none. */
  endingAt(offset: number): ShadowBatch | null {
    // Search backwards: it is almost always one of the last batches.
    for (let index = this.#batches.length - 1; index >= 0; index -= 1) {
      const batch = this.#batches[index];
      if (batch === undefined || batch.nextOffset < offset) return null;
      if (batch.nextOffset === offset) return batch;
    }
    return null;
  }

  /**
   * Whether the log contains the batch, and therefore all earlier ones. Batches below the log start
   * offset count as present.
   */
  has(batch: ShadowBatch): boolean {
    if (this.endingAt(batch.nextOffset) === batch) return true;
    return batch.nextOffset <= (this.#batches[0]?.baseOffset ?? this.#startOffset);
  }
}
