import {
  batchBaseOffset,
  batchLeaderEpoch,
  batchNextOffset,
  batchSizeBytes,
  isBatchCrcValid,
} from "../../../src/protocol/records/batch.ts";
import { isSameReplica, type ReplicaKey, replicaKeyString } from "../../../src/raft/core/voters.ts";
import { FORMATION_FILE } from "../../../src/raft/bootstrap/formation-state.ts";
import { parseQuorumState } from "../../../src/raft/log/quorum-state.ts";
import type { LeaderAndEpoch } from "../../../src/raft/raft-client.ts";
import type { CommittedBatch } from "../../../src/raft/log/committed-batches.ts";
import { snapshotIdOf } from "../../../src/raft/log/snapshot-file.ts";
import type { RaftMessage } from "../../../src/raft/transport/transport.ts";
import type { MemoryDisk } from "../../../src/sim/runtime/memory-disk.ts";
import type { Machine } from "./world.ts";

const DIRECTORY = "/data/__cluster_metadata-0";

interface DurableBatch {
  readonly baseOffset: number;
  readonly endOffset: number;
  readonly leaderEpoch: number;
}

/**
 * Checks the Raft invariants (docs/internals/durability-rules.md) against sent messages, delivered
 * records and durable storage.
 */
export class QuorumChecks {
  /** The committed batches, by base offset. */
  readonly committed = new Map<number, string>();
  /** Number of snapshots that nodes have loaded. */
  snapshotCount = 0;
  /** Number of snapshot transfers from a leader. */
  fetchedSnapshotCount = 0;
  /** The current voters. A test that changes them must update this. */
  voters: readonly ReplicaKey[];
  readonly #machines: readonly Machine[];
  readonly #leaders = new Map<number, number>();
  readonly #votes = new Map<string, number>();
  readonly #sentEpochs = new Map<string, number>();
  #violation: Error | null = null;

  constructor(voters: readonly ReplicaKey[], machines: readonly Machine[]) {
    this.voters = voters;
    this.#machines = machines;
  }

  /**
   * Throws the first violation. Violations are detected inside the driver's callbacks, where
   * throwing could go unnoticed.
   */
  throwIfViolated(): void {
    if (this.#violation !== null) throw this.#violation;
  }

  onDelivered(machine: Machine, batch: CommittedBatch): void {
    const { nodeId } = machine.key;
    const isNext = batch.baseOffset === machine.deliveredOffset;
    this.#check(
      isNext,
      "applied-is-prefix",
      `${nodeId} applied offset ${batch.baseOffset} but expected ${machine.deliveredOffset}`,
    );
    machine.deliveredOffset = batch.lastOffset + 1;
    machine.deliveredEpoch = batch.leaderEpoch;
    const text = `${batch.leaderEpoch}: ${batch.records.map(String).join()}`;
    const known = this.committed.get(batch.baseOffset);
    if (known === undefined) {
      this.#checkMajority(batch);
      this.committed.set(batch.baseOffset, text);
    } else {
      this.#check(
        known === text,
        "state-machine-safety",
        `${nodeId} applied ${text} at offset ${batch.baseOffset} instead of ${known}`,
      );
    }
  }

  /**
   * Checks that a snapshot equals the committed records below its end offset (invariant
   * `snapshot-matches-log`).
   */
  onSnapshot(machine: Machine, endOffset: number, values: readonly string[]): void {
    const { nodeId } = machine.key;
    const isAhead = endOffset >= machine.deliveredOffset;
    this.#check(isAhead, "applied-is-prefix", `${nodeId} loaded an older snapshot at ${endOffset}`);
    machine.deliveredOffset = endOffset;
    this.snapshotCount += 1;
    const expected = [...this.committed]
      .filter(([offset]) => offset < endOffset)
      .sort(([a], [b]) => a - b)
      .map(([, text]) => text.slice(text.indexOf(" ") + 1))
      .filter((text) => text !== "");
    this.#check(
      expected.join() === values.join(),
      "snapshot-matches-log",
      `the snapshot of ${nodeId} at ${endOffset} differs from the committed log`,
    );
  }

  /**
   * Checks that a new leader has applied everything up to its epoch's first record (invariant
   * `state-machine-safety`).
   */
  onLeaderChange(machine: Machine, leader: LeaderAndEpoch): void {
    const { key, deliveredEpoch } = machine;
    const isReady = leader.leaderId !== key.nodeId || deliveredEpoch === leader.leaderEpoch;
    this.#check(
      isReady,
      "state-machine-safety",
      `${key.nodeId} leads epoch ${leader.leaderEpoch} but has only applied up to epoch ${deliveredEpoch}`,
    );
    this.#onLeader(machine, leader);
  }

  #onLeader({ key }: Machine, { leaderId, leaderEpoch }: LeaderAndEpoch): void {
    if (leaderId === null) return;
    const known = this.#leaders.get(leaderEpoch) ?? leaderId;
    this.#check(
      known === leaderId,
      "election-safety",
      `${key.nodeId} sees ${leaderId} as the leader of epoch ${leaderEpoch} instead of ${known}`,
    );
    this.#leaders.set(leaderEpoch, leaderId);
  }

  /** Checks that a restarted process is not in a lower epoch than one that it has used before. */
  onStarted({ key }: Machine, epoch: number): void {
    const sentEpoch = this.#sentEpochs.get(replicaKeyString(key)) ?? 0;
    this.#check(
      epoch >= sentEpoch,
      "epoch-monotonic",
      `${key.nodeId} restarted in epoch ${epoch} after using ${sentEpoch}`,
    );
  }

  /**
   * Checks that a sent message depends on no epoch, vote or record that a power loss could undo.
   */
  onSent(machine: Machine, to: number, message: RaftMessage): void {
    if (message.kind === "promised") this.#checkPromise(machine);
    if (!("epoch" in message)) return;
    const { key } = machine;
    const { durable } = machine.host.disk;
    const state = durableQuorumState(durable);
    const durableEpoch = state?.leaderEpoch ?? 0;
    const { epoch } = message;
    this.#check(
      durableEpoch >= epoch,
      "epoch-monotonic",
      `${key.nodeId} sent epoch ${epoch}, but its disk has ${durableEpoch}`,
    );
    const sentEpoch = this.#sentEpochs.get(replicaKeyString(key)) ?? 0;
    this.#sentEpochs.set(replicaKeyString(key), Math.max(epoch, sentEpoch));
    if (message.kind === "beginQuorumEpoch")
      this.#onLeader(machine, { leaderId: key.nodeId, leaderEpoch: epoch });
    if (message.kind === "fetchSnapshot" && message.position === 0) this.fetchedSnapshotCount += 1;
    if (message.kind === "fetch") {
      // A durable snapshot also counts as fsynced records.
      const syncedEndOffset = durableEndOffset(durable);
      const isSynced = syncedEndOffset >= message.fetchOffset;
      this.#check(
        isSynced,
        "majority-fsynced",
        `${key.nodeId} fetched from offset ${message.fetchOffset} but has only fsynced ${syncedEndOffset}`,
      );
    }
    const isVote = message.kind === "voteResponse" && !message.isPreVote && message.isGranted;
    const isCandidacy = message.kind === "vote" && !message.isPreVote;
    if (!isVote && !isCandidacy) return;
    const isVoter = this.voters.some((voter) => isSameReplica(voter, key));
    this.#check(isVoter, "observers-never-vote", `observer ${key.nodeId} votes`);
    const candidateId = isVote ? to : key.nodeId;
    const vote = `${replicaKeyString(key)}/${epoch}`;
    const first = this.#votes.get(vote) ?? candidateId;
    this.#check(
      first === candidateId,
      "vote-persisted",
      `vote ${vote} went to both ${first} and ${candidateId}`,
    );
    this.#votes.set(vote, first);
    const isPersisted = durableEpoch > epoch || state?.voted?.nodeId === candidateId;
    this.#check(isPersisted, "vote-persisted", `vote ${vote} is not durable`);
  }

  /** Checks that a formation promise is durable before it is sent (rule `quorum-bootstrap`). */
  #checkPromise({ key, host }: Machine): void {
    const bytes = host.disk.durable.files().get(`/data/${FORMATION_FILE}`) ?? Buffer.alloc(0);
    const isPersisted = /"promised"|"formed"/.test(bytes.toString("utf8"));
    this.#check(isPersisted, "quorum-bootstrap", `the promise of ${key.nodeId} is not durable`);
  }

  /**
   * Checks that a committed batch is durable on a majority (invariant `majority-fsynced`). A voter
   * that has since been wiped still counts.
   */
  #checkMajority({ baseOffset, leaderEpoch }: CommittedBatch): void {
    const copyCount = this.#machines.filter(({ key, host }) => {
      const isOriginal = this.voters.some((voter) => isSameReplica(voter, key));
      const isVotersId = this.voters.some(({ nodeId }) => nodeId === key.nodeId);
      if (!isOriginal) return isVotersId;
      if (durableSnapshotEnd(host.disk.durable) > baseOffset) return true;
      return durableBatches(host.disk.durable).some(
        (batch) => batch.baseOffset === baseOffset && batch.leaderEpoch === leaderEpoch,
      );
    }).length;
    const isMajority = copyCount > this.voters.length / 2;
    this.#check(
      isMajority,
      "majority-fsynced",
      `batch ${baseOffset}/${leaderEpoch} was committed with only ${copyCount} fsynced copies`,
    );
  }

  #check(condition: boolean, rule: string, message: string): void {
    if (!condition) this.#violation ??= new Error(`${rule}: ${message}`);
  }
}

function durableQuorumState(durable: MemoryDisk) {
  const bytes = durable.files().get(`${DIRECTORY}/quorum-state`);
  return bytes === undefined ? null : parseQuorumState(bytes.toString("utf8"), "quorum-state");
}

/** Returns the log batches that would survive a power loss now. */
export function durableBatches(durable: MemoryDisk): DurableBatch[] {
  const batches: DurableBatch[] = [];
  for (const [path, bytes] of [...durable.files()].sort(([a], [b]) => (a < b ? -1 : 1))) {
    if (!path.startsWith(DIRECTORY) || !path.endsWith(".log")) continue;
    for (let position = 0; position + 61 <= bytes.length;) {
      const sizeBytes = batchSizeBytes(bytes, position);
      if (sizeBytes < 61 || position + sizeBytes > bytes.length) break;
      if (!isBatchCrcValid(bytes, position)) break;
      batches.push({
        baseOffset: batchBaseOffset(bytes, position),
        endOffset: batchNextOffset(bytes, position),
        leaderEpoch: batchLeaderEpoch(bytes, position),
      });
      position += sizeBytes;
    }
  }
  return batches;
}

function durableEndOffset(durable: MemoryDisk): number {
  return Math.max(durableBatches(durable).at(-1)?.endOffset ?? 0, durableSnapshotEnd(durable));
}

/** Returns the end offset of the newest snapshot that would survive a power loss now. */
function durableSnapshotEnd(durable: MemoryDisk): number {
  const ends = [...durable.files().keys()].map(
    (path) => snapshotIdOf(path.slice(path.lastIndexOf("/") + 1))?.endOffset ?? 0,
  );
  return Math.max(0, ...ends);
}
