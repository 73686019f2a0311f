import { type Timeline, TimelineCounts, TimelineMap } from "../../coordinator/timeline.ts";
import type { MemberProtocol } from "./classic-group.ts";
import {
  type MemberEpochs,
  ModernGroup,
  type ModernGroupChange,
  type ModernMember,
  setOrDelete,
} from "./modern-group.ts";
import type { PartitionKey } from "./partition-keys.ts";

/** The member epoch with which a member joins or rejoins. */
export const JOIN_EPOCH = 0;
/** The member epoch with which a member leaves. */
export const LEAVE_EPOCH = -1;
/** The member epoch of a static member that has left and is expected to return. */
export const STATIC_LEAVE_EPOCH = -2;

/** The identity, subscription and preferences that a member has sent. */
export interface ConsumerMember extends ModernMember {
  readonly instanceId: string | null;
  /** The subscribed regular expression, or the empty string. */
  readonly regex: string;
  readonly rebalanceTimeoutMs: number;
  readonly serverAssignor: string | null;
  /** Null unless the member uses the classic protocol, as during a migration. */
  readonly classic: ClassicMemberMetadata | null;
}

export interface ClassicMemberMetadata {
  readonly sessionTimeoutMs: number;
  /** The member's protocols in order of preference. Never empty. */
  readonly protocols: readonly MemberProtocol[];
}

/**
 * The reconciliation states of a member, indexed by their code in records.
 *
 * - stable: it has all the partitions of its epoch's target assignment.
 * - unrevoked: it must revoke partitions before it moves to the next epoch.
 * - unreleased: it waits for partitions that other members have not revoked yet.
 */
export const MEMBER_STATES = ["stable", "unrevoked", "unreleased"] as const;

/** Partitions, each with the member epoch in which it was assigned (KIP-1251). */
export type PartitionEpochs = ReadonlyMap<PartitionKey, number>;

/** The partitions that a member may be consuming. No other member is given any of them. */
export interface CurrentAssignment extends MemberEpochs {
  readonly state: (typeof MEMBER_STATES)[number];
  readonly assigned: PartitionEpochs;
  readonly pendingRevocation: PartitionEpochs;
}

export interface ResolvedRegex {
  readonly topics: ReadonlySet<string>;
  /** The offset of the cluster metadata that was searched. */
  readonly version: number;
  readonly timestampMs: number;
}

/** A record of a consumer group, without the group id. A null value is a tombstone. */
export type ConsumerGroupChange =
  | ModernGroupChange<ConsumerMember, CurrentAssignment>
  /** Only Kafka 4.0 wrote values for this key. Holdfast deletes them along with their group. */
  | { readonly kind: "partitionMetadata"; readonly value: null }
  | { readonly kind: "regex"; readonly regex: string; readonly value: ResolvedRegex | null };

/** The current assignment of a member that is joining. */
export const INITIAL_ASSIGNMENT: CurrentAssignment = {
  memberEpoch: JOIN_EPOCH,
  previousMemberEpoch: -1,
  state: "stable",
  assigned: new Map(),
  pendingRevocation: new Map(),
};

/** A group that uses the consumer protocol (KIP-848). */
export class ConsumerGroup extends ModernGroup<ConsumerMember, CurrentAssignment> {
  readonly resolvedRegexes: TimelineMap<string, ResolvedRegex>;

  /** Maps the instance id of each static member to its member id. */
  readonly staticMembers: TimelineMap<string, string>;
  readonly subscribedRegexes: TimelineCounts<string>;
  /** The partitions that are assigned to a member or pending revocation. */
  readonly ownedPartitions: TimelineCounts<PartitionKey>;

  /**
   * When each member's next heartbeat is due. It only breaks ties in the assignor, so it is neither
   * in the log nor rolled back.
   */
  readonly nextHeartbeatMs = new WeakMap<ConsumerMember, number>();
  /**
   * The assignment that each member last reported as its own, or null if it reported other partitions.
   * It only saves repeating that assignment, so it is neither in the log nor rolled back.
   */
  readonly confirmedAssignments = new WeakMap<ConsumerMember, PartitionEpochs | null>();

  constructor(groupId: string, timeline: Timeline) {
    super(groupId, timeline);
    this.resolvedRegexes = new TimelineMap(timeline);
    this.staticMembers = new TimelineMap(timeline);
    this.subscribedRegexes = new TimelineCounts(timeline);
    this.ownedPartitions = new TimelineCounts(timeline);
  }

  currentOf(memberId: string): CurrentAssignment {
    return this.currentAssignments.get(memberId) ?? INITIAL_ASSIGNMENT;
  }

  /** Applies one record. */
  apply(change: ConsumerGroupChange): void {
    if (change.kind === "partitionMetadata") return;
    if (change.kind === "regex") {
      this.#setRegex(change.regex, change.value);
      return;
    }
    if (change.kind === "member") this.#indexMember(change.memberId, change.value);
    if (change.kind === "currentAssignment") {
      this.ownedPartitions.replace(
        ownedBy(this.currentOf(change.memberId)),
        ownedBy(change.value ?? INITIAL_ASSIGNMENT),
      );
    }
    this.applyCommon(change);
  }

  #setRegex(regex: string, resolved: ResolvedRegex | null): void {
    this.subscribedTopics.replace(this.resolvedRegexes.get(regex)?.topics, resolved?.topics);
    setOrDelete(this.resolvedRegexes, regex, resolved);
  }

  #indexMember(memberId: string, member: ConsumerMember | null): void {
    const old = this.members.get(memberId) ?? null;
    this.subscribedRegexes.replace(regexesOf(old), regexesOf(member));
    if (
      old !== null &&
      old.instanceId !== null &&
      this.staticMembers.get(old.instanceId) === memberId
    ) {
      this.staticMembers.delete(old.instanceId);
    }
    if (member !== null && member.instanceId !== null) {
      this.staticMembers.set(member.instanceId, memberId);
    }
  }
}

/** Returns the partitions that are assigned to a member or that it has yet to revoke. */
export function ownedBy({ assigned, pendingRevocation }: CurrentAssignment): Set<PartitionKey> {
  return new Set([...assigned.keys(), ...pendingRevocation.keys()]);
}

/** Whether a member has reached the target assignment of the given epoch. */
export function isReconciled(current: CurrentAssignment, assignmentEpoch: number): boolean {
  return current.state === "stable" && current.memberEpoch === assignmentEpoch;
}

/** Gives all the partitions the same assignment epoch. */
export function withEpoch(partitions: Iterable<PartitionKey>, epoch: number): PartitionEpochs {
  return new Map(Array.from(partitions, (key) => [key, epoch]));
}

function regexesOf(member: ConsumerMember | null): Set<string> {
  return new Set(member === null || member.regex === "" ? [] : [member.regex]);
}
