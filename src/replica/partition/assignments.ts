import type { Uuid } from "../../base/ids.ts";
import type { LogConfig } from "../../storage/log/log.ts";
import type { IsrSizes } from "./high-watermark.ts";
import type { CommittedReplicas } from "./isr-state.ts";

/** A partition's state as committed by the controller, at one leader epoch and partition epoch. */
export interface Leadership extends CommittedReplicas {
  /**
   * Whether the ISR or the eligible leader replicas (ELR) include another replica that the
   * controller could elect (rule `leader-lease`).
   */
  readonly isElectableElsewhere: boolean;
  readonly eligibleLeaderReplicas: readonly number[];
  /**
   * The members of the last known ELR that left after the last commit. Empty after an election that
   * was allowed to lose records.
   */
  readonly completeCandidates: readonly number[];
}

/** The parts of a topic's config that a leader partition uses. */
export interface PartitionConfig {
  readonly log: LogConfig;
  readonly minInsyncReplicas: number;
  readonly isUncleanElectionEnabled: boolean;
}

/**
 * A topic's config as it arrives with a replica assignment. Same as PartitionConfig, with the log
 * config under `config`.
 */
export interface AssignedConfig extends Omit<PartitionConfig, "log"> {
  readonly config: LogConfig;
}

/** A replica that the controller has assigned to this broker. */
export interface ReplicaAssignment extends AssignedConfig {
  readonly topic: string;
  readonly partitionIndex: number;
  readonly topicId: Uuid;
  /**
   * The log directory that the cluster metadata records for the replica. If omitted, any directory
   * will do.
   */
  readonly directoryId?: Uuid;
  readonly leaderEpoch: number;
}

/** An assignment that makes this broker the partition's leader. */
export interface LeaderAssignment extends ReplicaAssignment, Leadership {}

/**
 * An assignment that makes this broker a follower. `leaderId` is -1 while the partition has no
 * leader.
 */
export interface FollowerAssignment extends ReplicaAssignment {
  readonly leaderId: number;
  /** Whether this replica is in the ISR, in which case consumers may read from it (KIP-392). */
  readonly isInSync: boolean;
}

/** Extracts the PartitionConfig from an assignment. */
export function configOf(assigned: AssignedConfig): PartitionConfig {
  const { config: log, minInsyncReplicas, isUncleanElectionEnabled } = assigned;
  return { log, minInsyncReplicas, isUncleanElectionEnabled };
}

/**
 * Whether the controller cannot elect any other replica, even uncleanly. Such a leader may
 * acknowledge without a lease (rule `leader-lease`).
 */
export function isOnlyElectable(
  { isElectableElsewhere, replicas }: Leadership,
  { isUncleanElectionEnabled }: PartitionConfig,
): boolean {
  return !isElectableElsewhere && !(isUncleanElectionEnabled && replicas.length > 1);
}

/** Collects the replica counts needed to check min.insync.replicas. */
export function isrSizesOf(leadership: Leadership, config: PartitionConfig): IsrSizes {
  return {
    committedIsrSize: leadership.isr.length,
    minInsyncReplicas: config.minInsyncReplicas,
    replicationFactor: leadership.replicas.length,
  };
}
