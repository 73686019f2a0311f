import type { Uuid } from "../../base/ids.ts";
import type { LogConfig } from "../../storage/log/log.ts";
import type { IsrSizes } from "./high-watermark.ts";
import type { CommittedReplicas } from "./isr-state.ts";

/** What the controller decided about a partition, as of one leader epoch and partition epoch. */
export interface Leadership extends CommittedReplicas {
  /** Whether another replica of ISR or ELR could be elected while this one leads (R15). */
  readonly isElectableElsewhere: boolean;
}

/** A topic's settings as far as a partition obeys them. */
export interface PartitionConfig {
  readonly log: LogConfig;
  readonly minInsyncReplicas: number;
  readonly isUncleanElectionEnabled: boolean;
}

/** The same, as the controller decided them. */
export interface AssignedSettings extends Omit<PartitionConfig, "log"> {
  readonly config: LogConfig;
}

/** A replica that this node is to have, as the controller decided it. */
export interface ReplicaAssignment extends AssignedSettings {
  readonly topic: string;
  readonly partitionIndex: number;
  readonly topicId: Uuid;
  /** Where the cluster knows it to lie; left out: anywhere. */
  readonly directoryId?: Uuid;
  readonly leaderEpoch: number;
}

/** One that leads. */
export interface LeaderAssignment extends ReplicaAssignment, Leadership {}

/** One that follows; leader -1: nobody, for now. */
export interface FollowerAssignment extends ReplicaAssignment {
  readonly leaderId: number;
  /** Whether it is in the ISR: then consumers may read here (KIP-392). */
  readonly isInSync: boolean;
}

/** Of the topic, as a partition obeys it. */
export function configOf(settings: AssignedSettings): PartitionConfig {
  const { config: log, minInsyncReplicas, isUncleanElectionEnabled } = settings;
  return { log, minInsyncReplicas, isUncleanElectionEnabled };
}

/** Whether the controller could let no other replica lead without this one's help (R15). */
export function leadsAlone(
  { isElectableElsewhere, replicas }: Leadership,
  { isUncleanElectionEnabled }: PartitionConfig,
): boolean {
  return !isElectableElsewhere && !(isUncleanElectionEnabled && replicas.length > 1);
}

/** What the ISR's size is held against. */
export function isrSizesOf(leadership: Leadership, config: PartitionConfig): IsrSizes {
  return {
    committedIsrSize: leadership.isr.length,
    minInsyncReplicas: config.minInsyncReplicas,
    replicationFactor: leadership.replicas.length,
  };
}
