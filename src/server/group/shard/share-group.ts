import type { Uuid } from "../../../base/ids.ts";
import { type Timeline, TimelineValue } from "../../coordinator/timeline.ts";
import {
  type MemberEpochs,
  ModernGroup,
  type ModernGroupChange,
  type ModernMember,
} from "./modern-group.ts";
import { NO_PARTITIONS, type PartitionKey } from "./partition-keys.ts";

/** The partitions that a member may fetch from. Other members may have them too. */
export interface ShareAssignment extends MemberEpochs {
  readonly assigned: ReadonlySet<PartitionKey>;
}

/**
 * The partitions for which the share coordinator may have state of this group (Kafka's
 * ShareGroupStatePartitionMetadata). Each is recorded before its state is created, so that deleting
 * the group finds it.
 */
export interface StatePartitions {
  readonly initializing: ReadonlySet<PartitionKey>;
  /** Only these partitions are assigned. Only an operator resets their state. */
  readonly initialized: ReadonlySet<PartitionKey>;
  readonly deleting: ReadonlySet<Uuid>;
  /** The name of each topic in the three sets. */
  readonly topicNames: ReadonlyMap<Uuid, string>;
}

/** The calls to the share coordinator that create, reset or delete the state of some partitions. */
export type StateChange =
  | {
      readonly kind: "initialize";
      readonly stateEpoch: number;
      readonly startOffsets: ReadonlyMap<PartitionKey, number>;
    }
  | { readonly kind: "delete"; readonly partitions: readonly PartitionKey[] };

/** A state change in flight. It is the only effect of the group shard. */
export interface StateOperation {
  readonly groupId: string;
  readonly change: StateChange;
  readonly startedMs: number;
  /** The operator's request that waits for the outcome, or null if a heartbeat started the change. */
  readonly ticket: number | null;
}

/** A record of a share group, without the group id. A null value is a tombstone. */
export type ShareGroupChange =
  | ModernGroupChange<ModernMember, ShareAssignment>
  | { readonly kind: "statePartitions"; readonly value: StatePartitions | null };

const NO_STATE_PARTITIONS: StatePartitions = {
  initializing: NO_PARTITIONS,
  initialized: NO_PARTITIONS,
  deleting: new Set(),
  topicNames: new Map(),
};

/** A share group (KIP-932). It has no committed offsets, and does not expire. */
export class ShareGroup extends ModernGroup<ModernMember, ShareAssignment> {
  readonly statePartitions: TimelineValue<StatePartitions>;

  // The following are not in the log. After a failover, the next heartbeat finds the unfinished work.

  /** A group has one operation at a time, so that a deletion cannot overtake an initialization. */
  readonly operation: TimelineValue<StateOperation | null>;
  /** The wall-clock time at which an initialization for the members last failed. */
  readonly failedAtMs: TimelineValue<number>;
  /** The last group epoch in which every subscribed partition was found to be initialized. */
  readonly initializedEpoch: TimelineValue<number>;

  constructor(groupId: string, timeline: Timeline) {
    super(groupId, timeline);
    this.statePartitions = new TimelineValue(timeline, NO_STATE_PARTITIONS);
    this.operation = new TimelineValue<StateOperation | null>(timeline, null);
    this.failedAtMs = new TimelineValue(timeline, -Infinity);
    this.initializedEpoch = new TimelineValue(timeline, -1);
  }

  /** Applies one record. */
  apply(change: ShareGroupChange): void {
    if (change.kind === "statePartitions")
      this.statePartitions.set(change.value ?? NO_STATE_PARTITIONS);
    else this.applyCommon(change);
  }
}
