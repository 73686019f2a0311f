import {
  batchBaseOffset,
  batchCrc,
  batchLeaderEpoch,
  batchNextOffset,
} from "../../../protocol/records/batch.ts";
import type { PartitionImage } from "../../../server/metadata/image.ts";
import type { Rule, Verdict } from "../../runtime/verdict.ts";

/** Describes one advance of a leader's high watermark. */
export interface Committed {
  readonly highWatermark: number;
  readonly leaderEpoch: number;
  /** The ISR as the leader knows it. */
  readonly isr: readonly number[];
  /** The partition's state in the committed metadata, which the leader may not have applied yet. */
  readonly agreed: PartitionImage | undefined;
  readonly text: () => string;
}

/**
 * Tracks one partition across all nodes, with a shadow log per replica, and checks the replication
 * invariants that compare replicas.
 */
export class PartitionStory {
  readonly name: string;
  readonly #verdict: Verdict;
  readonly #mayLose: boolean;
  readonly #batches = new GhostBatches();
  readonly #ghosts = new Map<number, GhostLog>();
  /** The leader's node id for each leader epoch. */
  readonly #leaders = new Map<number, number>();
  /** The nodes that have been followers in each leader epoch. */
  readonly #followers = new Map<number, Set<number>>();
  /** The last batch committed in each leader epoch. */
  readonly #commits = new Map<number, GhostBatch>();

  constructor(
    verdict: Verdict,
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
    this.#verdict = verdict;
    this.#mayLose = mayLose;
    this.name = `${name}-${partitionIndex} (${topicId})`;
  }

  /** The highest high watermark that any leader has reached. */
  get committedEndOffset(): number {
    return this.#lastCommitted()?.nextOffset ?? 0;
  }

  ghost(nodeId: number): GhostLog {
    let ghost = this.#ghosts.get(nodeId);
    if (ghost === undefined) {
      ghost = new GhostLog();
      this.#ghosts.set(nodeId, ghost);
    }
    return ghost;
  }

  /**
   * Checks a log that a node has just opened: it must be a prefix of the earlier log that ends at a
   * batch boundary and includes everything the replica had to keep (invariants
   * `recovery-yields-prefix` and `recovery-keeps-fsynced`).
   */
  onOpen(nodeId: number, logEndOffset: number): void {
    const ghost = this.ghost(nodeId);
    const { endOffset, promisedOffset } = ghost;
    if (logEndOffset === 0 && promisedOffset === 0) {
      this.#ghosts.delete(nodeId);
      return;
    }
    if (!this.#mayLose) {
      this.#verdict.that(
        "S4",
        logEndOffset >= promisedOffset,
        () =>
          `${this.name}: node ${nodeId} had ${promisedOffset} for safe, and opens ${logEndOffset}`,
      );
    }
    ghost.cutTo(logEndOffset);
    this.#verdict.that(
      "S3",
      ghost.endOffset === logEndOffset,
      () => `${this.name}: node ${nodeId} had ${endOffset}, and opens ${logEndOffset}`,
    );
  }

  /**
   * Releases the nodes that are no longer replicas from keeping their logs. Their shadow logs stay,
   * because a removed replica may act as leader until it learns of the change.
   */
  onReplicas(replicas: readonly number[]): void {
    for (const [nodeId, ghost] of this.#ghosts) {
      if (!replicas.includes(nodeId)) ghost.promisedOffset = 0;
    }
  }

  /**
   * Records an append and checks it against the other replicas (invariant `replica-log-matching`).
   */
  onAppend(nodeId: number, bytes: Buffer): void {
    const ghost = this.ghost(nodeId);
    const baseOffset = batchBaseOffset(bytes);
    if (baseOffset < ghost.endOffset) this.#takeBack(nodeId, baseOffset);
    const { batch, problem } = this.#batches.note(bytes, ghost.last);
    this.#verdict.that("R-1", problem === null, () => `${this.name}: on node ${nodeId} ${problem}`);
    ghost.push(batch);
  }

  /**
   * Removes appends that the log rolled back because the disk was full. They were never written or
   * replicated, and their offsets are assigned again.
   */
  #takeBack(nodeId: number, endOffset: number): void {
    const { promisedOffset } = this.ghost(nodeId);
    this.#verdict.that(
      "S4",
      this.#mayLose || promisedOffset <= endOffset,
      () =>
        `${this.name}: node ${nodeId} had ${promisedOffset} for safe, and goes on at ${endOffset}`,
    );
    const others = [...this.#ghosts].filter(([id]) => id !== nodeId);
    for (const batch of this.ghost(nodeId).cutTo(endOffset)) {
      if (!others.some(([, ghost]) => ghost.has(batch))) this.#batches.forget(batch);
    }
  }

  /** Checks that a truncation removes no committed batch (invariant `no-committed-truncation`). */
  onCut(nodeId: number, endOffset: number): void {
    if (this.#mayLose) return;
    const ghost = this.ghost(nodeId);
    let batch = this.#lastCommitted();
    while (batch !== null && batch.nextOffset > ghost.endOffset) batch = batch.previous;
    const isKept = batch === null || !ghost.has(batch) || batch.nextOffset <= endOffset;
    this.#verdict.that(
      "R-11",
      isKept,
      () => `${this.name}: node ${nodeId} cuts to ${endOffset} of ${batch?.nextOffset}`,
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
    this.#verdict.that(
      "R-9",
      known === nodeId,
      () => `${this.name}: ${known} and ${nodeId} lead in epoch ${leaderEpoch}`,
    );
    this.#leaders.set(leaderEpoch, nodeId);
    const needed = this.#lastCommitted(leaderEpoch);
    if (needed === null) return;
    const hasAll = this.ghost(nodeId).has(needed);
    if (!this.#mayLose) {
      const text = (): string =>
        `${this.name}: ${nodeId} leads in epoch ${leaderEpoch} without ${needed.nextOffset - 1}`;
      this.#verdict.that("R-2", hasAll, text);
    } else if (!hasAll) this.#commits.clear();
  }

  onCommitted(nodeId: number, committed: Committed): void {
    const { highWatermark, leaderEpoch, isr, text } = committed;
    const batch = this.ghost(nodeId).endingAt(highWatermark);
    if (batch === null) return;
    this.#commits.set(leaderEpoch, batch);
    const followers = this.#followers.get(leaderEpoch);
    for (const id of isr) {
      const hasSpoken = id === nodeId || followers?.has(id) === true;
      this.#verdict.that("R-10", hasSpoken, () => `${text()}: ${id} has not followed in it`);
    }
    if (this.#mayLose) return;
    for (const id of isr) {
      this.#has("R-3", id, batch, text);
      if (committed.agreed?.replicas.includes(id) !== true) continue;
      const ghost = this.ghost(id);
      ghost.promisedOffset = Math.max(ghost.promisedOffset, highWatermark);
    }
    for (const [epoch, leaderId] of this.#leaders) {
      if (epoch > leaderEpoch) this.#has("R-2", leaderId, batch, text);
    }
    if (committed.agreed !== undefined) this.#compareAgreed(committed, committed.agreed, batch);
  }

  /**
   * Checks a committed batch against the ISR and ELR in the committed metadata, which the leader
   * may not have applied yet.
   */
  #compareAgreed(
    { leaderEpoch, text }: Committed,
    agreed: PartitionImage,
    batch: GhostBatch,
  ): void {
    for (const id of agreed.isr) {
      this.#has("R-4", id, batch, text);
      if (agreed.leaderEpoch === leaderEpoch) this.#has("R-5", id, batch, text);
      // This includes a replica that the leader proposed and whose addition it has not yet seen
      // confirmed.
      this.#has("R-7", id, batch, text);
    }
    for (const id of agreed.eligibleLeaderReplicas) this.#has("R-16", id, batch, text);
  }

  /** Checks that the node has every committed batch, and reports a violation of `rule` if not. */
  hasCommitted(rule: Rule, nodeId: number, text: () => string): void {
    const needed = this.#lastCommitted();
    if (needed !== null && !this.#mayLose) this.#has(rule, nodeId, needed, text);
  }

  #has(rule: Rule, nodeId: number, batch: GhostBatch, text: () => string): void {
    this.#verdict.that(
      rule,
      this.ghost(nodeId).has(batch),
      () => `${text()}: ${nodeId} has not ${batch.nextOffset - 1}/${batch.leaderEpoch}`,
    );
  }

  /** The last batch committed in any epoch before `leaderEpoch`, or null if there is none. */
  #lastCommitted(leaderEpoch = Infinity): GhostBatch | null {
    let last: GhostBatch | null = null;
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
export interface GhostBatch {
  readonly baseOffset: number;
  readonly nextOffset: number;
  readonly leaderEpoch: number;
  readonly crc: number;
  /** The preceding batch, or null if every log seen with this batch starts with it. */
  previous: GhostBatch | null;
}

/**
 * All batches ever appended to any replica of a partition, one object per base offset and leader
 * epoch.
 */
class GhostBatches {
  readonly #byOffset = new Map<number, GhostBatch[]>();

  /**
   * Returns the shared object for a batch, creating it if it is new. `problem` describes any
   * conflict with an earlier batch of the same offset and epoch (invariant `replica-log-matching`).
   */
  note(
    bytes: Buffer,
    previous: GhostBatch | null,
  ): { readonly batch: GhostBatch; readonly problem: string | null } {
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
    const isBehindSame =
      previous === null || found.previous === null || found.previous === previous;
    found.previous ??= previous;
    if (isSame && isBehindSame) return { batch: found, problem: null };
    const what = isSame ? "comes behind another batch" : "has other bytes";
    return { batch: found, problem: `${baseOffset}/${leaderEpoch} ${what}` };
  }

  /** Forgets a batch that was rolled back before it was written or replicated. */
  forget({ baseOffset, leaderEpoch }: GhostBatch): void {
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
export class GhostLog {
  #batches: GhostBatch[] = [];
  #startOffset = 0;
  /**
   * The offset up to which the replica must keep its log through any crash, given the run's config.
   */
  promisedOffset = 0;

  get endOffset(): number {
    return this.#batches.at(-1)?.nextOffset ?? this.#startOffset;
  }

  get last(): GhostBatch | null {
    return this.#batches.at(-1) ?? null;
  }

  push(batch: GhostBatch): void {
    this.#batches.push(batch);
  }

  /** Removes and returns the batches that end after `endOffset`. */
  cutTo(endOffset: number): readonly GhostBatch[] {
    let count = this.#batches.length;
    while (count > 0 && (this.#batches[count - 1]?.nextOffset ?? 0) > endOffset) count -= 1;
    this.promisedOffset = Math.min(this.promisedOffset, endOffset);
    return this.#batches.splice(count);
  }

  /** Empties the log and restarts it at `offset`. */
  beginAt(offset: number): void {
    this.#batches = [];
    this.#startOffset = offset;
  }

  /** The batch whose next offset is `offset`, or null if there is none. */
  endingAt(offset: number): GhostBatch | null {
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
  has(batch: GhostBatch): boolean {
    if (this.endingAt(batch.nextOffset) === batch) return true;
    return batch.nextOffset <= (this.#batches[0]?.baseOffset ?? this.#startOffset);
  }
}
