import { unreachable } from "../../../base/assert.ts";
import {
  type Timeline,
  TimelineCounts,
  TimelineMap,
  TimelineValue,
} from "../../coordinator/timeline.ts";
import { NO_PARTITIONS, type PartitionKey } from "./partition-keys.ts";

/** The identity and subscription that a member has sent. */
export interface ModernMember {
  readonly rackId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly topicNames: ReadonlySet<string>;
}

export interface MemberEpochs {
  readonly memberEpoch: number;
  /** The epoch that the member still has if the last response did not reach it. */
  readonly previousMemberEpoch: number;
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
  /** Wall-clock time of the computation in milliseconds, or 0 if the next one need not wait. */
  readonly assignmentTimestamp: number;
}

/** A record that both types of group have, without the group id. A null value is a tombstone. */
export type ModernGroupChange<Member, Current> =
  | { readonly kind: "epoch"; readonly value: GroupMetadata | null }
  | { readonly kind: "targetMetadata"; readonly value: TargetMetadata | null }
  | MemberChange<"member", Member>
  | MemberChange<"targetAssignment", ReadonlySet<PartitionKey>>
  | MemberChange<"currentAssignment", Current>;

interface MemberChange<Kind, Value> {
  readonly kind: Kind;
  readonly memberId: string;
  readonly value: Value | null;
}

// A new group has an empty target assignment in epoch 1, because a member cannot stay in epoch 0.
const INITIAL_METADATA: GroupMetadata = { epoch: 1, metadataHash: 0n };
const INITIAL_TARGET_METADATA: TargetMetadata = { assignmentEpoch: 1, assignmentTimestamp: 0 };

/**
 * What consumer groups and share groups have in common (Kafka's ModernGroup): members, epochs, and
 * an assignment that the coordinator computes. Each record type has a table of its own, and the
 * indexes are reference counts. The state therefore depends only on the last record of each key,
 * which is all that compaction keeps.
 */
export abstract class ModernGroup<
  Member extends ModernMember = ModernMember,
  Current extends MemberEpochs = MemberEpochs,
> {
  readonly groupId: string;
  readonly metadata: TimelineValue<GroupMetadata>;
  readonly targetMetadata: TimelineValue<TargetMetadata>;
  readonly members: TimelineMap<string, Member>;
  readonly targetAssignments: TimelineMap<string, ReadonlySet<PartitionKey>>;
  readonly currentAssignments: TimelineMap<string, Current>;
  /** The topics that a member names or a resolved regular expression matches. */
  readonly subscribedTopics: TimelineCounts<string>;
  /** The TopicCatalog version at which `metadataHash` was last checked. It is not in the log. */
  readonly checkedTopicsVersion: TimelineValue<number | null>;

  constructor(groupId: string, timeline: Timeline) {
    this.groupId = groupId;
    this.metadata = new TimelineValue(timeline, INITIAL_METADATA);
    this.targetMetadata = new TimelineValue(timeline, INITIAL_TARGET_METADATA);
    this.members = new TimelineMap(timeline);
    this.targetAssignments = new TimelineMap(timeline);
    this.currentAssignments = new TimelineMap(timeline);
    this.subscribedTopics = new TimelineCounts(timeline);
    this.checkedTopicsVersion = new TimelineValue<number | null>(timeline, null);
  }

  get groupEpoch(): number {
    return this.metadata.get().epoch;
  }

  /** Invariant: every member epoch <= assignmentEpoch <= groupEpoch. */
  get assignmentEpoch(): number {
    return this.targetMetadata.get().assignmentEpoch;
  }

  targetOf(memberId: string): ReadonlySet<PartitionKey> {
    return this.targetAssignments.get(memberId) ?? NO_PARTITIONS;
  }

  protected applyCommon(change: ModernGroupChange<Member, Current>): void {
    switch (change.kind) {
      case "epoch":
        this.metadata.set(change.value ?? INITIAL_METADATA);
        break;
      case "targetMetadata":
        this.targetMetadata.set(change.value ?? INITIAL_TARGET_METADATA);
        break;
      case "member": {
        const old = this.members.get(change.memberId);
        this.subscribedTopics.replace(old?.topicNames, change.value?.topicNames);
        setOrDelete(this.members, change.memberId, change.value);
        break;
      }
      case "targetAssignment":
        setOrDelete(this.targetAssignments, change.memberId, change.value);
        break;
      case "currentAssignment":
        setOrDelete(this.currentAssignments, change.memberId, change.value);
        break;
      default:
        unreachable(change);
    }
  }
}

export function setOrDelete<V>(table: TimelineMap<string, V>, key: string, value: V | null): void {
  if (value === null) table.delete(key);
  else table.set(key, value);
}
