import type { MetadataRecord } from "../../protocol/metadata-records.ts";
import type {
  BrokerImage,
  ControllerImage,
  FeatureRange,
  PartitionImage,
  ScramCredentialImage,
} from "./image.ts";

export type RecordOf<K extends MetadataRecord["kind"]> = Extract<
  MetadataRecord,
  { kind: K }
>["record"];

/** Value of `leader` in a PartitionChangeRecord that means "no change". */
const LEADER_UNCHANGED = -2;
const RECOVERY_STATE_UNCHANGED = -1;
/** Values of the tri-state fields in a BrokerRegistrationChangeRecord. 0 means "no change". */
export const FENCE = 1;
export const UNFENCE = -1;

export type TopicRecord = Extract<
  MetadataRecord,
  { kind: "topic" | "partition" | "partitionChange" | "removeTopic" | "clearElr" }
>;

export type BrokerRecord = Extract<
  MetadataRecord,
  {
    kind:
      | "registerBroker"
      | "unregisterBroker"
      | "fenceBroker"
      | "unfenceBroker"
      | "brokerRegistrationChange"
      | "registerController";
  }
>;

/** A record of an ACL, a SCRAM credential or a client quota. */
export type SecurityRecord = Extract<
  MetadataRecord,
  {
    kind:
      | "accessControlEntry"
      | "removeAccessControlEntry"
      | "userScramCredential"
      | "removeUserScramCredential"
      | "clientQuota";
  }
>;

const TOPIC_KINDS: ReadonlySet<string> = new Set<TopicRecord["kind"]>([
  "topic",
  "partition",
  "partitionChange",
  "removeTopic",
  "clearElr",
]);

const BROKER_KINDS: ReadonlySet<string> = new Set<BrokerRecord["kind"]>([
  "registerBroker",
  "unregisterBroker",
  "fenceBroker",
  "unfenceBroker",
  "brokerRegistrationChange",
  "registerController",
]);

const SECURITY_KINDS: ReadonlySet<string> = new Set<SecurityRecord["kind"]>([
  "accessControlEntry",
  "removeAccessControlEntry",
  "userScramCredential",
  "removeUserScramCredential",
  "clientQuota",
]);

export function isTopicRecord(entry: MetadataRecord): entry is TopicRecord {
  return TOPIC_KINDS.has(entry.kind);
}

export function isBrokerRecord(entry: MetadataRecord): entry is BrokerRecord {
  return BROKER_KINDS.has(entry.kind);
}

export function isSecurityRecord(entry: MetadataRecord): entry is SecurityRecord {
  return SECURITY_KINDS.has(entry.kind);
}

/** Copies a credential out of its record, whose byte fields point into the buffer of a whole batch. */
export function scramCredentialOf(record: RecordOf<"userScramCredential">): ScramCredentialImage {
  return {
    salt: Buffer.from(record.salt),
    storedKey: Buffer.from(record.storedKey),
    serverKey: Buffer.from(record.serverKey),
    iterations: record.iterations,
  };
}

export function brokerOf(record: RecordOf<"registerBroker">): BrokerImage {
  return {
    brokerId: record.brokerId,
    brokerEpoch: record.brokerEpoch,
    incarnationId: record.incarnationId,
    endPoints: record.endPoints,
    features: featureRanges(record.features),
    rack: record.rack,
    logDirs: record.logDirs,
    isFenced: record.fenced,
    isInControlledShutdown: record.inControlledShutdown,
  };
}

export function controllerOf(record: RecordOf<"registerController">): ControllerImage {
  const { controllerId, incarnationId, endPoints } = record;
  return { controllerId, incarnationId, endPoints, features: featureRanges(record.features) };
}

/**
 * Applies a BrokerRegistrationChangeRecord to a registration. Fields that the record does not set
 * keep their value.
 */
export function changedRegistration(
  broker: BrokerImage,
  record: RecordOf<"brokerRegistrationChange">,
): BrokerImage {
  return {
    ...broker,
    isFenced: record.fenced === FENCE || (broker.isFenced && record.fenced !== UNFENCE),
    isInControlledShutdown: broker.isInControlledShutdown || record.inControlledShutdown === FENCE,
    logDirs: record.logDirs.length > 0 ? record.logDirs : broker.logDirs,
  };
}

/** Converts the features of a registration request or record to feature ranges. */
export function featureRanges(features: RecordOf<"registerBroker">["features"]): FeatureRange[] {
  return features.map(({ name, minSupportedVersion, maxSupportedVersion }) => ({
    name,
    minVersion: minSupportedVersion,
    maxVersion: maxSupportedVersion,
  }));
}

export function partitionOf(record: RecordOf<"partition">): PartitionImage {
  return {
    partitionIndex: record.partitionId,
    replicas: record.replicas,
    directories: record.directories,
    isr: record.isr,
    removingReplicas: record.removingReplicas,
    addingReplicas: record.addingReplicas,
    eligibleLeaderReplicas: record.eligibleLeaderReplicas ?? [],
    lastKnownElr: record.lastKnownElr ?? [],
    completeReplicas: record.completeReplicas ?? [],
    leader: record.leader,
    leaderRecoveryState: record.leaderRecoveryState,
    leaderEpoch: record.leaderEpoch,
    partitionEpoch: record.partitionEpoch,
  };
}

/**
 * Applies a PartitionChangeRecord to a partition, as Kafka's PartitionRegistration.merge does. Null
 * and the "unchanged" sentinels keep the old value. Setting `leader` increments the leader epoch,
 * even if the leader is the same.
 */
export function mergeChange(
  partition: PartitionImage,
  change: RecordOf<"partitionChange">,
): PartitionImage {
  const isLeaderChanged = change.leader !== LEADER_UNCHANGED;
  return {
    partitionIndex: partition.partitionIndex,
    replicas: change.replicas ?? partition.replicas,
    directories: change.directories ?? partition.directories,
    isr: change.isr ?? partition.isr,
    removingReplicas: change.removingReplicas ?? partition.removingReplicas,
    addingReplicas: change.addingReplicas ?? partition.addingReplicas,
    eligibleLeaderReplicas: change.eligibleLeaderReplicas ?? partition.eligibleLeaderReplicas,
    lastKnownElr: change.lastKnownElr ?? partition.lastKnownElr,
    completeReplicas: change.completeReplicas ?? partition.completeReplicas,
    leader: isLeaderChanged ? change.leader : partition.leader,
    leaderRecoveryState:
      change.leaderRecoveryState === RECOVERY_STATE_UNCHANGED
        ? partition.leaderRecoveryState
        : change.leaderRecoveryState,
    leaderEpoch: partition.leaderEpoch + (isLeaderChanged ? 1 : 0),
    partitionEpoch: partition.partitionEpoch + 1,
  };
}
