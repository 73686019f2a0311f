import type { FlushConfig } from "../../base/flush-config.ts";

/** The changes to a node's metadata since the last change that its process recorded. */
export interface MetadataChange {
  readonly timeMs: number;
  /**
   * The offset of the metadata log. Nodes lag by different amounts, so it orders their changes. The proxy
   * counts the changes that it has sampled instead, here and in `partitionEpoch`.
   */
  readonly offset: number;
  /** Whether this is the first change of a process, and so lists every topic that exists. */
  readonly isFull: boolean;
  readonly topics: readonly ChangedTopic[];
  readonly deletedTopicIds: readonly string[];
}

/** A topic whose partitions or config may have changed. */
export interface ChangedTopic {
  readonly topicId: string;
  readonly name: string;
  /** Null while it is unknown: the proxy may lack the permission to describe it. */
  readonly config: TopicDurability | null;
  /** Only the partitions that have changed. */
  readonly partitions: readonly ChangedPartition[];
}

/** The effective configs of a topic that decide whether its records last. */
export interface TopicDurability extends FlushConfig {
  readonly minInsyncReplicas: number;
  readonly isUncleanElectionEnabled: boolean;
  /** Whether `cleanup.policy` includes `compact`. */
  readonly isCompacted: boolean;
  /** The age at which a record is deleted, by its producer's timestamp. Absent if that timestamp deletes none. */
  readonly retentionMs?: number;
  /** Those of `min.insync.replicas` and `flush.messages` that a client has set. The proxy does not record it. */
  readonly overridden?: readonly string[];
}

/** The new state of a partition. */
export interface ChangedPartition {
  readonly partition: number;
  readonly partitionEpoch: number;
  readonly replicas: readonly number[];
  readonly leader: number | null;
  readonly leaderEpoch: number;
  readonly isr: readonly number[];
  /**
   * Whether the leader has been elected uncleanly and has not reported its recovery yet (KIP-704). No
   * response shows this, so the proxy always reports false.
   */
  readonly isRecovering: boolean;
}

/** Returns the changes since its last call, stamped with `timeMs`, or null if there are none. */
export type MetadataFeed = (timeMs: number) => MetadataChange | null;

/** Returns `TopicDurability.retentionMs` for the values of `retention.ms`, `cleanup.policy` and `message.timestamp.type`. */
export function retentionOf(
  retentionMs: number,
  policy: string,
  timestampType: string,
): Pick<TopicDurability, "retentionMs"> {
  const deletes = retentionMs >= 0 && policy.includes("delete") && timestampType === "CreateTime";
  return deletes ? { retentionMs } : {};
}
