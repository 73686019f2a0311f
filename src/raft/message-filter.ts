import type { Clock } from "../base/clock.ts";
import type { Logger } from "../base/logger.ts";
import type { Message } from "./core/messages.ts";
import type { RaftNode } from "./core/node.ts";
import type { RaftTiming } from "./core/state.ts";
import { isSameReplica, type ReplicaKey } from "./core/voters.ts";

export interface MessageFilterDependencies {
  readonly clock: Pick<Clock, "nowMs">;
  readonly logger: Logger;
  readonly timing: RaftTiming;
  /** Whether this node has the controller role, and so may have become a voter without knowing it. */
  readonly isController: boolean;
  /** Whether the replica is a registered broker according to the cluster metadata. */
  readonly isRegistered: (replica: ReplicaKey) => boolean;
  /** Whether a broker with this node id is registered, whatever its directories are. */
  readonly isBrokerId: (nodeId: number) => boolean;
}

/** The state of the local Raft node that the filter reads. */
export type FilteredNode = Pick<
  RaftNode,
  "role" | "epoch" | "leaderId" | "voters" | "previousVoters"
>;

/**
 * The max increase of the local epoch that messages can cause per second. Epochs are int32 and never
 * decrease, so a single message could otherwise use them all up. Elections are far slower than this.
 */
export const MAX_EPOCHS_PER_SECOND = 10_000;

/**
 * Unknown candidates are admitted for OPEN_ELECTION_TIMEOUTS out of every PERIOD_ELECTION_TIMEOUTS.
 * That is enough for one election, and leaves the known voters time for their own.
 */
const OPEN_ELECTION_TIMEOUTS = 2;
const PERIOD_ELECTION_TIMEOUTS = 12;

const WARNING_INTERVAL_MS = 10_000;

/**
 * Decides which messages reach the Raft core (rule `members-only-elections`).
 *
 * The core obeys any message with a higher epoch. The filter therefore lets only members take part
 * in elections: voters, the current leader and registered brokers. Any other replica may fetch as an
 * observer.
 *
 * There is one exception. This node may have missed the Voters record that added a candidate, and
 * the candidate may need its vote (KIP-853). So once the known voters have had time to elect a
 * leader and have not, an unknown replica may request a vote and announce its epoch, and a voter
 * with a new disk may name the leader in its vote response. Each such message restarts the election
 * timeout, so they are admitted only part of the time. So is the rejection that names the leader to
 * an unattached node, because every voter in an old part of the log may have been replaced.
 */
export class MessageFilter {
  readonly #dependencies: MessageFilterDependencies;
  /** When this node last was the leader or received a response from it. Initially the start time. */
  #leaderContactMs: number;
  /** The replica that responded as the leader of `epoch`. The core knows only its node id. */
  #leader: { readonly key: ReplicaKey; readonly epoch: number } | null = null;
  /** The highest epoch that a message may carry until `untilMs`. */
  #epochLimit = { maxEpoch: 0, untilMs: -Infinity };
  /** When the current period of admitting unknown candidates began. */
  #openedAtMs = -Infinity;
  #warnedAtMs = -Infinity;

  constructor(dependencies: MessageFilterDependencies) {
    this.#dependencies = dependencies;
    this.#leaderContactMs = dependencies.clock.nowMs();
  }

  /** Records that this node is the leader now, or was until now. */
  onLeading(): void {
    this.#leaderContactMs = this.#dependencies.clock.nowMs();
  }

  /** Returns the message to pass to the core, or null to ignore it. */
  admit(node: FilteredNode, from: ReplicaKey, message: Message): Message | null {
    if (message.kind === "vote" && !this.#mayVote(node, message.voter)) {
      this.#warn(from, message, "this node is neither a controller nor a voter");
      return null;
    }
    const isAllowed =
      this.#isMember(node, from, message) ||
      isHarmless(message, node.epoch) ||
      (couldBeFromNewVoter(node, from, message) &&
        this.#isLeaderOverdue(node) &&
        this.#maybeAdmitCandidate());
    if (!isAllowed) {
      this.#warn(from, message, "the sender is neither a voter nor a registered broker");
      return null;
    }
    const maxEpoch = this.#maxEpoch(node);
    if (message.epoch > maxEpoch) {
      this.#warn(from, message, `the epoch is too far ahead of the local epoch ${node.epoch}`);
      // Advance as far as allowed, so that a node that really is this far behind catches up.
      return maxEpoch > node.epoch ? { kind: "rejection", epoch: maxEpoch, leaderId: null } : null;
    }
    if (isFromLeader(node, from, message)) {
      this.#leader = { key: from, epoch: node.epoch };
      this.#leaderContactMs = this.#dependencies.clock.nowMs();
    }
    return message;
  }

  #mayVote(node: FilteredNode, self: ReplicaKey): boolean {
    return this.#dependencies.isController || node.voters.has(self);
  }

  #isMember(node: FilteredNode, from: ReplicaKey, { kind, epoch }: Message): boolean {
    // A removed voter can still be elected until its removal is committed.
    if (node.voters.has(from) || node.previousVoters?.has(from) === true) return true;
    // The leader is missing from the local voter set while this node replays an old part of the log.
    if (from.nodeId === node.leaderId) {
      const leader = this.#leader;
      // Until it has responded as the leader, the sender may not raise the epoch.
      const hasResponded = leader?.epoch === node.epoch;
      if (hasResponded ? isSameReplica(leader.key, from) : epoch === node.epoch) return true;
    }
    // A broker can learn an epoch from a candidate that then crashes. The broker cannot fetch again
    // until the voters have reached that epoch too. Its registration lists only log.dirs, and not a
    // separate metadata.log.dir, so the node id must suffice for a fetch.
    if (kind === "fetch" && this.#dependencies.isBrokerId(from.nodeId)) return true;
    return this.#dependencies.isRegistered(from);
  }

  /** Whether there has been no leader for longer than detecting its loss and an election take. */
  #isLeaderOverdue(node: FilteredNode): boolean {
    const { clock, timing } = this.#dependencies;
    const waitMs =
      timing.fetchTimeoutMs + 2 * timing.electionTimeoutMs + timing.electionBackoffMaxMs;
    return node.role !== "leader" && clock.nowMs() - this.#leaderContactMs >= waitMs;
  }

  /** Whether unknown candidates are admitted now. Starts a new period if the last one is over. */
  #maybeAdmitCandidate(): boolean {
    const { clock, timing } = this.#dependencies;
    const elapsedTimeouts = (clock.nowMs() - this.#openedAtMs) / timing.electionTimeoutMs;
    if (elapsedTimeouts < PERIOD_ELECTION_TIMEOUTS) return elapsedTimeouts < OPEN_ELECTION_TIMEOUTS;
    this.#openedAtMs = clock.nowMs();
    return true;
  }

  #maxEpoch(node: FilteredNode): number {
    const nowMs = this.#dependencies.clock.nowMs();
    if (nowMs >= this.#epochLimit.untilMs) {
      this.#epochLimit = { maxEpoch: node.epoch + MAX_EPOCHS_PER_SECOND, untilMs: nowMs + 1_000 };
    }
    return Math.max(node.epoch, this.#epochLimit.maxEpoch);
  }

  #warn(from: ReplicaKey, { kind, epoch }: Message, reason: string): void {
    const { clock, logger } = this.#dependencies;
    if (clock.nowMs() - this.#warnedAtMs < WARNING_INTERVAL_MS) return;
    this.#warnedAtMs = clock.nowMs();
    logger.warn(
      { from, kind, epoch },
      `Ignoring a Raft ${kind} message with epoch ${epoch} from node ${from.nodeId}: ${reason}`,
    );
  }
}

/** Whether the core only responds to the message, and keeps its epoch, vote and leader. */
function isHarmless(message: Message, epoch: number): boolean {
  if (message.epoch !== epoch) return message.epoch < epoch;
  if (message.kind === "vote") return message.isPreVote;
  return message.kind === "fetch" || message.kind === "fetchSnapshot";
}

/** Whether the message is one that a voter missing from the local voter set would send. */
function couldBeFromNewVoter(node: FilteredNode, from: ReplicaKey, { kind }: Message): boolean {
  if (kind === "voteResponse") return node.voters.all.some(({ nodeId }) => nodeId === from.nodeId);
  if (kind === "rejection") return node.role === "unattached";
  return kind === "vote" || kind === "beginQuorumEpoch";
}

function isFromLeader(node: FilteredNode, from: ReplicaKey, { kind, epoch }: Message): boolean {
  const isResponse = kind === "fetchResponse" || kind === "snapshotChunk";
  return isResponse && epoch === node.epoch && from.nodeId === node.leaderId;
}
