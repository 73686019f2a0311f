import type { Batch, SnapshotId } from "../../../src/raft/core/messages.ts";
import type { Voter } from "../../../src/raft/core/voters.ts";
import { isSameBatch } from "./disk.ts";

/** The model's state machine: a hash of all batches below `endOffset`, in order. */
export interface State {
  readonly endOffset: number;
  readonly hash: number;
}

export const EMPTY_STATE: State = { endOffset: 0, hash: 0x811c9dc5 };

export function applyBatch(state: State, { endOffset, leaderEpoch, bytes }: Batch): State {
  let { hash } = state;
  for (const byte of Buffer.concat([Buffer.from(`${endOffset}@${leaderEpoch} `), bytes])) {
    hash = Math.imul(hash ^ byte, 0x01000193) >>> 0;
  }
  return { endOffset, hash };
}

/** A snapshot of the model's state, with the voter set at that point. */
export interface Snapshot {
  readonly id: SnapshotId;
  readonly hash: number;
  readonly voters: readonly Voter[];
}

export function encodeSnapshot(snapshot: Snapshot): Buffer {
  return Buffer.from(JSON.stringify(snapshot));
}

export function decodeSnapshot(bytes: Buffer): Snapshot {
  return JSON.parse(bytes.toString()) as Snapshot;
}

const COMMAND = "command-";

/** Returns the payload of a client command. */
export function commandBytes(count: number): Buffer {
  return Buffer.from(`${COMMAND}${count}`);
}

const VOTERS = "voters=";

export function votersBytes(prefix: string, voters: readonly Voter[]): Buffer {
  return Buffer.from(`${prefix}${VOTERS}${JSON.stringify(voters)}`);
}

const known = new WeakMap<Buffer, readonly Voter[] | null>();

/** Returns the voter set in the batch, or null if it has none. */
export function votersIn(bytes: Buffer): readonly Voter[] | null {
  let voters = known.get(bytes);
  if (voters === undefined) {
    const index = bytes.indexOf(VOTERS);
    const text = bytes.toString("utf8", index + VOTERS.length);
    voters = index === -1 ? null : (JSON.parse(text) as Voter[]);
    known.set(bytes, voters);
  }
  return voters;
}

/**
 * The reference log: every batch that any node has committed. It is unaffected by node failures.
 */
export class CommittedLog {
  readonly batches: Batch[] = [];
  /** The epoch in which each batch was first committed. */
  readonly #epochs: number[] = [];
  readonly #indexes = new Map<number, number>();
  /** Number of client commands, not counting control batches. */
  commandCount = 0;
  readonly #states = new Map<number, State & { readonly epoch: number }>([
    [0, { ...EMPTY_STATE, epoch: 0 }],
  ]);

  get endOffset(): number {
    return this.batches.at(-1)?.endOffset ?? 0;
  }

  /**
   * Records the batch as committed. Returns false if it conflicts with a committed batch or leaves
   * a gap.
   */
  commit(batch: Batch, epoch: number): boolean {
    const index = this.#indexes.get(batch.baseOffset);
    if (index !== undefined) {
      this.#epochs[index] = Math.min(this.#epochs[index] ?? epoch, epoch);
      return isSameBatch(this.batches[index], batch);
    }
    if (batch.baseOffset !== this.endOffset) return false;
    const before = this.#states.get(batch.baseOffset) ?? EMPTY_STATE;
    this.#indexes.set(batch.baseOffset, this.batches.length);
    this.batches.push(batch);
    if (batch.bytes.toString().startsWith(COMMAND)) this.commandCount += 1;
    this.#epochs.push(epoch);
    const state = { ...applyBatch(before, batch), epoch: batch.leaderEpoch };
    this.#states.set(batch.endOffset, state);
    return true;
  }

  has(batch: Batch): boolean {
    const index = this.#indexes.get(batch.baseOffset);
    return index !== undefined && isSameBatch(this.batches[index], batch);
  }

  /** Returns the batches that were committed in an epoch before `epoch`. */
  before(epoch: number): readonly Batch[] {
    return this.batches.filter((_, index) => (this.#epochs[index] ?? 0) < epoch);
  }

  /**
   * Returns the state after replaying up to `endOffset`, or undefined if no committed batch ends
   * there.
   */
  stateAt(endOffset: number): (State & { readonly epoch: number }) | undefined {
    return this.#states.get(endOffset);
  }

  hasEpoch(epoch: number): boolean {
    return this.batches.some(({ leaderEpoch }) => leaderEpoch === epoch);
  }
}
