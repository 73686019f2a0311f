import {
  batchBaseOffset,
  batchCrc,
  batchLeaderEpoch,
  batchNextOffset,
} from "../../../protocol/records/batch.ts";
import type { PartitionImage } from "../../../server/metadata/image.ts";
import type { Rule, Verdict } from "../../runtime/verdict.ts";

/** A leader's high watermark has risen. */
export interface Committed {
  readonly highWatermark: number;
  readonly leaderEpoch: number;
  /** As the leader knows it. */
  readonly isr: readonly number[];
  /** What the quorum has agreed on, whether the leader has heard of it or not. */
  readonly agreed: PartitionImage | undefined;
  readonly text: () => string;
}

/** What has become of one partition on all nodes, and the rules that compare them. */
export class PartitionStory {
  readonly name: string;
  readonly #verdict: Verdict;
  readonly #mayLose: boolean;
  readonly #batches = new GhostBatches();
  readonly #ghosts = new Map<number, GhostLog>();
  /** By leader epoch. */
  readonly #leaders = new Map<number, number>();
  /** By leader epoch: who has followed in it. */
  readonly #followers = new Map<number, Set<number>>();
  /** By leader epoch: the last batch that was exposed in it. */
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

  /** The greatest high watermark that any leader has had. */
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

  /** S3, S4: what a start finds is what was there, cut where a batch ends, with all that counted as safe. */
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

  /** Whoever is no replica any more may delete its log, but may also lead until it hears of it. */
  onReplicas(replicas: readonly number[]): void {
    for (const [nodeId, ghost] of this.#ghosts) {
      if (!replicas.includes(nodeId)) ghost.promisedOffset = 0;
    }
  }

  /** */
  onAppend(nodeId: number, bytes: Buffer): void {
    const ghost = this.ghost(nodeId);
    const baseOffset = batchBaseOffset(bytes);
    if (baseOffset < ghost.endOffset) this.#takeBack(nodeId, baseOffset);
    const { batch, problem } = this.#batches.note(bytes, ghost.last);
    this.#verdict.that("R-1", problem === null, () => `${this.name}: on node ${nodeId} ${problem}`);
    ghost.push(batch);
  }

  /** A disk that was full had no room for it, so nobody else can have it; its offsets are given out again. */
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

  /** nothing that is committed goes. */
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

  /** it has all that leaders before it have exposed. */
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

  /** With what the quorum has agreed on, whether the leader has heard of it or not. */
  #compareAgreed(
    { leaderEpoch, text }: Committed,
    agreed: PartitionImage,
    batch: GhostBatch,
  ): void {
    for (const id of agreed.isr) {
      this.#has("R-4", id, batch, text);
      if (agreed.leaderEpoch === leaderEpoch) this.#has("R-5", id, batch, text);
      // One that the leader has asked for, and has not heard of yet, counts as well.
      this.#has("R-7", id, batch, text);
    }
    for (const id of agreed.eligibleLeaderReplicas) this.#has("R-16", id, batch, text);
  }

  /** Whether the node has all that was ever exposed. */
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

  /** Of all epochs, or of those before one. */
  #lastCommitted(leaderEpoch = Infinity): GhostBatch | null {
    let last: GhostBatch | null = null;
    for (const [epoch, batch] of this.#commits) {
      if (epoch < leaderEpoch && batch.nextOffset > (last?.nextOffset ?? 0)) last = batch;
    }
    return last;
  }
}

/** One batch of a partition, the same object wherever it lies. Equal last batches mean equal logs before them. */
export interface GhostBatch {
  readonly baseOffset: number;
  readonly nextOffset: number;
  readonly leaderEpoch: number;
  readonly crc: number;
  /** null: nobody knows, as a log begins here. */
  previous: GhostBatch | null;
}

/** All batches that replicas of a partition have ever been given. */
class GhostBatches {
  readonly #byOffset = new Map<number, GhostBatch[]>();

  /** The batch as it is known; `problem` says what contradicts it. */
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

  /** It was never written, and nobody else has heard of it. */
  forget({ baseOffset, leaderEpoch }: GhostBatch): void {
    const known = this.#byOffset.get(baseOffset) ?? [];
    this.#byOffset.set(
      baseOffset,
      known.filter((batch) => batch.leaderEpoch !== leaderEpoch),
    );
  }
}

/** What one replica's log holds, as its calls tell. */
export class GhostLog {
  #batches: GhostBatch[] = [];
  #startOffset = 0;
  /** What it has said to be safe: no crash may take that, with the settings of the run. */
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

  /** Without what reaches beyond the offset, which is returned. */
  cutTo(endOffset: number): readonly GhostBatch[] {
    let count = this.#batches.length;
    while (count > 0 && (this.#batches[count - 1]?.nextOffset ?? 0) > endOffset) count -= 1;
    this.promisedOffset = Math.min(this.promisedOffset, endOffset);
    return this.#batches.splice(count);
  }

  /** Empty, and goes on there. */
  beginAt(offset: number): void {
    this.#batches = [];
    this.#startOffset = offset;
  }

  /** The batch that ends there; null: there is none. */
  endingAt(offset: number): GhostBatch | null {
    // Nearly always it is one of the last.
    for (let index = this.#batches.length - 1; index >= 0; index -= 1) {
      const batch = this.#batches[index];
      if (batch === undefined || batch.nextOffset < offset) return null;
      if (batch.nextOffset === offset) return batch;
    }
    return null;
  }

  /** Whether it has the batch, and so all before it. What lies below its start is taken for granted. */
  has(batch: GhostBatch): boolean {
    if (this.endingAt(batch.nextOffset) === batch) return true;
    return batch.nextOffset <= (this.#batches[0]?.baseOffset ?? this.#startOffset);
  }
}
