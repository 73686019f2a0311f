// The interfaces through which the group coordinator, the partition leaders and the share
// coordinator cooperate for a share group. Each of them may be on a different broker.
import type { Uuid } from "../../base/ids.ts";

/** Identifies a share partition: one share group's view of one partition. */
export interface SharePartitionKey {
  readonly groupId: string;
  readonly topicId: Uuid;
  readonly partitionIndex: number;
}

export const INVALID_MEMBER_ID = "Invalid member id in the request.";

/** A member chooses its id, which is at most as long as a UUID with hyphens. */
export function isValidMemberId(memberId: string): boolean {
  return memberId.length > 0 && memberId.length <= 36;
}

/** Kafka's ids for the states of a record. An acquired record is never stored as such. */
export const DELIVERY_STATES = {
  available: 0,
  acquired: 1,
  acknowledged: 2,
  archiving: 3,
  archived: 4,
} as const;

/** The stored state of a range of offsets. */
export interface StateBatch {
  readonly firstOffset: number;
  readonly lastOffset: number;
  /** One of DELIVERY_STATES. */
  readonly deliveryState: number;
  readonly deliveryCount: number;
}

/** The stored state of a share partition, without its batches. */
export interface ShareStateSummary {
  /** Raised when an operator resets or deletes the state. It fences the writes of a cached share partition. */
  readonly stateEpoch: number;
  /** The max leader epoch that has read the state. It fences the writes of earlier leaders. */
  readonly leaderEpoch: number;
  /** The first offset whose delivery is not complete, or -1 before `share.auto.offset.reset` has been applied. */
  readonly startOffset: number;
  /** The number of offsets from `startOffset` on whose delivery is complete, or -1 if unknown. */
  readonly deliveryCompleteCount: number;
}

/** A share partition's state, or a change to it. The batches are sorted, and do not overlap. */
export interface ShareState extends ShareStateSummary {
  readonly batches: readonly StateBatch[];
}

/**
 * The client of the share coordinator (Kafka's Persister). Each call finds the coordinator, and
 * retries while it moves or loads. All but `readSummary` create `__share_group_state` if necessary. A
 * call always settles. It resolves once its effect is committed, and otherwise rejects with KafkaError,
 * and may then have taken effect. Once `signal` has aborted, a call sends no further attempt.
 */
export interface SharePersister {
  initialize(
    key: SharePartitionKey,
    state: Pick<ShareStateSummary, "stateEpoch" | "startOffset">,
    signal?: AbortSignal,
  ): Promise<void>;
  /** Reads the state for a partition leader, and fences the leaders of earlier epochs. */
  read(key: SharePartitionKey, leaderEpoch: number): Promise<ShareState>;
  /** Merges a change into the stored state. */
  write(key: SharePartitionKey, change: ShareState): Promise<void>;
  readSummary(key: SharePartitionKey): Promise<ShareStateSummary>;
  delete(key: SharePartitionKey, signal?: AbortSignal): Promise<void>;
}

/** A range of records that a share group has given up. */
export interface DeadLetters {
  readonly firstOffset: number;
  readonly lastOffset: number;
  readonly deliveryCount: number;
  readonly cause: "rejected" | "delivery-limit";
}

/**
 * Writes records to their group's dead-letter topic (KIP-1191). It is called on the leader of the
 * records' partition. It always settles, and rejects with KafkaError if it has given up.
 */
export type WriteDeadLetters = (key: SharePartitionKey, letters: DeadLetters) => Promise<void>;
