import { assert, must } from "../../base/assert.ts";
import type { Uuid } from "../../base/ids.ts";

/**
 * The identity of a voter or observer. It includes the directory id, so that a node that has lost
 * its disk is a different replica (KIP-853, rule `quorum-bootstrap`).
 */
export interface ReplicaKey {
  readonly nodeId: number;
  readonly directoryId: Uuid;
}

/** A named listener on which a voter accepts connections from other replicas. */
export interface VoterEndpoint {
  readonly name: string;
  readonly host: string;
  readonly port: number;
}

/**
 * A voter as stored in the Voters record. The core uses only its key, and carries the endpoints
 * along.
 */
export interface Voter extends ReplicaKey {
  readonly endpoints: readonly VoterEndpoint[];
}

/**
 * The addition or removal of one voter. Changing one at a time makes the old and new majorities
 * overlap (invariant `single-voter-change`).
 */
export type VoterChange =
  | { readonly kind: "add"; readonly voter: Voter }
  | { readonly kind: "remove"; readonly voter: ReplicaKey };

/** The reason why a voter change cannot be proposed. The first four are temporary. */
export type VoterChangeRejection =
  | "notLeader"
  /**
   * The leader has not committed a record in its epoch yet, so an earlier change may still be
   * undecided (invariant `single-voter-change`).
   */
  | "epochNotCommitted"
  | "changeNotCommitted"
  /** The new voter has not caught up recently, so adding it could stall commits. */
  | "notCaughtUp"
  /**
   * The node id is already a voter, possibly with another directory id, which must be removed
   * first.
   */
  | "duplicateVoter"
  | "voterNotFound"
  | "lastVoter";

export function isSameReplica(a: ReplicaKey, b: ReplicaKey): boolean {
  return a.nodeId === b.nodeId && a.directoryId === b.directoryId;
}

/** Returns a string that identifies the replica, for use as a `Map` key. */
export function replicaKeyString({ nodeId, directoryId }: ReplicaKey): string {
  return `${nodeId}:${directoryId}`;
}

/** Whether these node ids can form a voter set: at least one, none negative and none repeated. */
export function isValidVoterSet(nodeIds: readonly number[]): boolean {
  const isUnique = new Set(nodeIds).size === nodeIds.length;
  return nodeIds.length > 0 && isUnique && nodeIds.every((nodeId) => nodeId >= 0);
}

/** An immutable set of voters, whose majority elects leaders and commits records. */
export class VoterSet {
  readonly all: readonly Voter[];

  constructor(voters: readonly Voter[]) {
    assert(voters.length > 0, "Voter set is empty");
    const ids = new Set(voters.map(({ nodeId }) => nodeId));
    assert(ids.size === voters.length, "Voter set has a duplicate node id");
    this.all = [...voters];
  }

  get majority(): number {
    return Math.floor(this.all.length / 2) + 1;
  }

  has(replica: ReplicaKey): boolean {
    return this.all.some((voter) => isSameReplica(voter, replica));
  }

  /** Whether `replica` is the only voter. */
  isOnly(replica: ReplicaKey): boolean {
    return this.all.length === 1 && this.has(replica);
  }

  others(self: ReplicaKey): readonly Voter[] {
    return this.all.filter((voter) => !isSameReplica(voter, self));
  }

  after(change: VoterChange): VoterSet {
    const { kind, voter } = change;
    return new VoterSet(kind === "add" ? [...this.all, change.voter] : this.others(voter));
  }

  /** Returns the largest value that a majority of the voters has reached. */
  reachedByMajority(valueOf: (voter: ReplicaKey) => number): number {
    const values = this.all.map(valueOf).sort((a, b) => b - a);
    return must(values[this.majority - 1], "a majority is no larger than the quorum");
  }
}
