import { unreachable } from "../../../base/assert.ts";
import {
  type Timeline,
  TimelineCounts,
  TimelineMap,
  TimelineValue,
} from "../../coordinator/timeline.ts";
import type { MemberProtocol } from "./classic-group.ts";
import { NO_PARTITIONS, type PartitionKey } from "./partition-keys.ts";

/** The member epoch with which a member joins or rejoins. */
export const JOIN_EPOCH = 0;
/** The member epoch with which a member leaves. */
export const LEAVE_EPOCH = -1;
/** The member epoch of a static member that has left and is expected to return. */
export const STATIC_LEAVE_EPOCH = -2;

/** The identity, subscription and preferences that a member has sent. */
export interface ConsumerMember {
  readonly instanceId: string | null;
  readonly rackId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly topicNames: ReadonlySet<string>;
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
export interface CurrentAssignment {
  readonly memberEpoch: number;
  /** The epoch that the member still has if the last response did not reach it. */
  readonly previousMemberEpoch: number;
  readonly state: (typeof MEMBER_STATES)[number];
  readonly assigned: PartitionEpochs;
  readonly pendingRevocation: PartitionEpochs;
}

export interface GroupMetadata {
  /** The group epoch. It increases whenever the group needs a new target assignment. */
  readonly epoch: number;
  /** The hash of the subscribed topics when the epoch began. */
  readonly metadataHash: bigint;
}

export interface TargetMetadata {
  /** The group epoch for which the target assignment was computed. */
  readonly assignmentEpoch: number;
  /** Wall-clock time of the computation in milliseconds, or 0 if there has been none. */
  readonly assignmentTimestamp: number;
}

export interface ResolvedRegex {
  readonly topics: ReadonlySet<string>;
  /** The offset of the cluster metadata that was searched. */
  readonly version: number;
  readonly timestampMs: number;
}

/** A record of a consumer group, without the group id. A null value is a tombstone. */
export type ConsumerGroupChange =
  | { readonly kind: "consumerGroup"; readonly value: GroupMetadata | null }
  /** Only Kafka 4.0 wrote values for this key. Holdfast deletes them along with their group. */
  | { readonly kind: "partitionMetadata"; readonly value: null }
  | { readonly kind: "targetMetadata"; readonly value: TargetMetadata | null }
  | { readonly kind: "regex"; readonly regex: string; readonly value: ResolvedRegex | null }
  | MemberChange<"member", ConsumerMember>
  | MemberChange<"targetAssignment", ReadonlySet<PartitionKey>>
  | MemberChange<"currentAssignment", CurrentAssignment>;

interface MemberChange<Kind, Value> {
  readonly kind: Kind;
  readonly memberId: string;
  readonly value: Value | null;
}

/** The current assignment of a member that is joining. */
export const INITIAL_ASSIGNMENT: CurrentAssignment = {
  memberEpoch: JOIN_EPOCH,
  previousMemberEpoch: -1,
  state: "stable",
  assigned: new Map(),
  pendingRevocation: new Map(),
};

// A new group has an empty target assignment in epoch 1, because a member cannot stay in epoch 0.
const INITIAL_METADATA: GroupMetadata = { epoch: 1, metadataHash: 0n };
const INITIAL_TARGET_METADATA: TargetMetadata = { assignmentEpoch: 1, assignmentTimestamp: 0 };

/**
 * A group that uses the consumer protocol (KIP-848). Each record type has a table of its own, and
 * the indexes are reference counts. The state therefore depends only on the last record of each key,
 * which is all that compaction keeps.
 */
export class ConsumerGroup {
  readonly groupId: string;
  readonly metadata: TimelineValue<GroupMetadata>;
  readonly targetMetadata: TimelineValue<TargetMetadata>;
  readonly members: TimelineMap<string, ConsumerMember>;
  readonly targetAssignments: TimelineMap<string, ReadonlySet<PartitionKey>>;
  readonly currentAssignments: TimelineMap<string, CurrentAssignment>;
  readonly resolvedRegexes: TimelineMap<string, ResolvedRegex>;

  /** Maps the instance id of each static member to its member id. */
  readonly staticMembers: TimelineMap<string, string>;
  /** The topics that a member names or a resolved regular expression matches. */
  readonly subscribedTopics: TimelineCounts<string>;
  readonly subscribedRegexes: TimelineCounts<string>;
  /** The partitions that are assigned to a member or pending revocation. */
  readonly ownedPartitions: TimelineCounts<PartitionKey>;

  /** The TopicCatalog version at which `metadataHash` was last checked. It is not in the log. */
  readonly checkedTopicsVersion: TimelineValue<number | null>;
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
    this.groupId = groupId;
    this.metadata = new TimelineValue(timeline, INITIAL_METADATA);
    this.targetMetadata = new TimelineValue(timeline, INITIAL_TARGET_METADATA);
    this.members = new TimelineMap(timeline);
    this.targetAssignments = new TimelineMap(timeline);
    this.currentAssignments = new TimelineMap(timeline);
    this.resolvedRegexes = new TimelineMap(timeline);
    this.staticMembers = new TimelineMap(timeline);
    this.subscribedTopics = new TimelineCounts(timeline);
    this.subscribedRegexes = new TimelineCounts(timeline);
    this.ownedPartitions = new TimelineCounts(timeline);
    this.checkedTopicsVersion = new TimelineValue<number | null>(timeline, null);
  }

  get groupEpoch(): number {
    return this.metadata.get().epoch;
  }

  /** Invariant: every member epoch <= assignmentEpoch <= groupEpoch. */
  get assignmentEpoch(): number {
    return this.targetMetadata.get().assignmentEpoch;
  }

  currentOf(memberId: string): CurrentAssignment {
    return this.currentAssignments.get(memberId) ?? INITIAL_ASSIGNMENT;
  }

  targetOf(memberId: string): ReadonlySet<PartitionKey> {
    return this.targetAssignments.get(memberId) ?? NO_PARTITIONS;
  }

  /** Applies one record. */
  apply(change: ConsumerGroupChange): void {
    switch (change.kind) {
      case "consumerGroup":
        this.metadata.set(change.value ?? INITIAL_METADATA);
        break;
      case "partitionMetadata":
        break;
      case "targetMetadata":
        this.targetMetadata.set(change.value ?? INITIAL_TARGET_METADATA);
        break;
      case "regex":
        this.#setRegex(change.regex, change.value);
        break;
      case "member":
        this.#setMember(change.memberId, change.value);
        break;
      case "targetAssignment":
        setOrDelete(this.targetAssignments, change.memberId, change.value);
        break;
      case "currentAssignment":
        this.#setCurrentAssignment(change.memberId, change.value);
        break;
      default:
        unreachable(change);
    }
  }

  #setRegex(regex: string, resolved: ResolvedRegex | null): void {
    this.subscribedTopics.replace(this.resolvedRegexes.get(regex)?.topics, resolved?.topics);
    setOrDelete(this.resolvedRegexes, regex, resolved);
  }

  #setMember(memberId: string, member: ConsumerMember | null): void {
    const old = this.members.get(memberId) ?? null;
    this.subscribedTopics.replace(old?.topicNames, member?.topicNames);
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
    setOrDelete(this.members, memberId, member);
  }

  #setCurrentAssignment(memberId: string, current: CurrentAssignment | null): void {
    this.ownedPartitions.replace(
      ownedBy(this.currentOf(memberId)),
      ownedBy(current ?? INITIAL_ASSIGNMENT),
    );
    setOrDelete(this.currentAssignments, memberId, current);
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

function setOrDelete<V>(table: TimelineMap<string, V>, key: string, value: V | null): void {
  if (value === null) table.delete(key);
  else table.set(key, value);
}
