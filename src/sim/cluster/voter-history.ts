import { must } from "../../base/assert.ts";
import {
  isSameReplica,
  type ReplicaKey,
  replicaKeyString,
  type VoterChange,
} from "../../raft/core/voters.ts";
import type { CommittedBatch } from "../../raft/log/committed-batches.ts";
import type { QuorumDescription } from "../../raft/raft-client.ts";
import type { CheckResult } from "../runtime/check-result.ts";

type Voters = readonly ReplicaKey[];

/** A voter set that a leader has appended to its log, and the set that it replaces there. */
interface VotersRecord {
  readonly offset: number;
  readonly leaderEpoch: number;
  readonly before: Voters;
  readonly voters: Voters;
}

/**
 * Every voter set of a run, committed or not. Checks the invariants `quorum-bootstrap` and
 * `single-voter-change`.
 */
export class VoterHistory {
  readonly #result: CheckResult;
  readonly #initialCount: number;
  readonly #appended: VotersRecord[] = [];
  readonly #committed: VotersRecord[] = [];

  /** `initialCount` is the number of voters that must take part in bootstrapping the quorum. */
  constructor(result: CheckResult, initialCount: number) {
    this.#result = result;
    this.#initialCount = initialCount;
  }

  /** The newest committed voter set. Empty until the quorum has formed. */
  get committed(): Voters {
    return this.#committed.at(-1)?.voters ?? [];
  }

  /** The number of committed voter changes. */
  get changeCount(): number {
    return Math.max(0, this.#committed.length - 1);
  }

  /** Whether some log has made the replica a voter. A candidate may have missed its removal. */
  wasEverVoter(replica: ReplicaKey): boolean {
    return this.#appended.some(({ voters }) => voters.some((each) => isSameReplica(each, replica)));
  }

  /** Checks the voter set with which a process starts. The first one defines the quorum. */
  onOpened(nodeId: number, voters: Voters): void {
    if (this.#appended.length === 0) {
      const initial = { offset: 0, leaderEpoch: 0, before: [], voters };
      this.#appended.push(initial);
      this.#committed.push(initial);
      this.#result.check(
        "quorum-bootstrap",
        voters.length === this.#initialCount,
        () => `The quorum was bootstrapped with only the voters ${textOf(voters)}`,
      );
    }
    this.#result.check(
      "quorum-bootstrap",
      this.#appended.some((record) => isSameSet(record.voters, voters)),
      () =>
        `Node ${nodeId} belongs to the quorum ${textOf(voters)}, expected ${textOf(this.committed)}`,
    );
  }

  /** Records that a leader has appended a change. `leader` is its state just before. */
  onAppended(leader: QuorumDescription, change: VoterChange): void {
    const { endOffset: offset, leaderEpoch, highWatermark, voters: before } = leader;
    const previous = this.#appended.findLast((record) => record.leaderEpoch === leaderEpoch);
    this.#result.check(
      "single-voter-change",
      previous === undefined || previous.offset < highWatermark,
      () => `The voter change at offset ${offset} follows one that is not committed`,
    );
    const others = before.filter((voter) => !isSameReplica(voter, change.voter));
    const voters = change.kind === "add" ? [...others, change.voter] : others;
    this.#appended.push({ offset, leaderEpoch, before, voters });
    this.#result.logEvent(
      `node ${leader.leaderId} ${change.kind}s the voter ${replicaKeyString(change.voter)} at offset ${offset}`,
    );
  }

  /**
   * Records the next committed batch, and returns the voter sets that may have committed it. A
   * leader uses the last set in its log, which may follow the batch.
   */
  onCommitted({ baseOffset, leaderEpoch }: CommittedBatch): Voters[] {
    const record = this.#appended.find(
      (each) => each.offset === baseOffset && each.leaderEpoch === leaderEpoch,
    );
    if (record !== undefined) {
      this.#result.check(
        "single-voter-change",
        isSameSet(record.before, this.committed),
        () => `The voters changed from ${textOf(this.committed)} to ${textOf(record.voters)}`,
      );
      this.#committed.push(record);
      this.#result.logEvent(`the voters are ${textOf(record.voters)}`);
    }
    const later = this.#appended.filter(
      (each) => each.offset > baseOffset && each.leaderEpoch >= leaderEpoch,
    );
    return [this.committed, ...later.map(({ voters }) => voters)];
  }

  /** Checks the voter set of a node whose whole log, up to `endOffset`, is committed. */
  checkAt(nodeId: number, endOffset: number, voters: Voters): void {
    const { voters: expected } = must(
      this.#committed.findLast(({ offset }) => offset < endOffset),
      "a log starts with the initial voters",
    );
    this.#result.check(
      "single-voter-change",
      isSameSet(voters, expected),
      () =>
        `Node ${nodeId} has the voters ${textOf(voters)} at offset ${endOffset}, expected ${textOf(expected)}`,
    );
  }
}

function isSameSet(a: Voters, b: Voters): boolean {
  return a.length === b.length && a.every((one) => b.some((other) => isSameReplica(one, other)));
}

function textOf(voters: Voters): string {
  return voters.map(replicaKeyString).sort().join();
}
