import { must } from "../../../base/assert.ts";
import type { Uuid } from "../../../base/ids.ts";
import { KafkaError } from "../../../protocol/errors/kafka-error.ts";
import { encodeMetadataRecord, type METADATA_RECORDS } from "../../../protocol/metadata-records.ts";
import type { Encodable } from "../../../protocol/codec/schema.ts";
import { chainOperations, type ControllerResult, metadataRecord } from "../core/controller.ts";
import {
  type BrokerImage,
  type MetadataImage,
  NO_LEADER,
  type PartitionImage,
} from "../../metadata/image.ts";
import { canLeadIn, type PartitionTarget, updatePartitions } from "../core/partition-change.ts";
import { FENCE, UNFENCE } from "../../metadata/record-replay.ts";
import { replicaDirectory } from "../../metadata/replica-directories.ts";
import type { TopicConfigs } from "../../metadata/topic-configs.ts";

/** Identifies one run of a broker process by broker id and broker epoch. */
export interface BrokerIncarnation {
  readonly brokerId: number;
  readonly brokerEpoch: number;
}

/**
 * Returns the broker's registration after checking its broker epoch. Throws KafkaError
 * STALE_BROKER_EPOCH with Kafka's message.
 */
export function checkBrokerEpoch(
  image: MetadataImage,
  { brokerId, brokerEpoch }: BrokerIncarnation,
): BrokerImage {
  const broker = image.brokers.get(brokerId);
  if (broker === undefined) {
    throw new KafkaError(
      "STALE_BROKER_EPOCH",
      `No broker registration found for broker id ${brokerId}`,
    );
  }
  if (broker.brokerEpoch !== brokerEpoch) {
    throw new KafkaError(
      "STALE_BROKER_EPOCH",
      `Expected broker epoch ${broker.brokerEpoch}, but got broker epoch ${brokerEpoch}`,
    );
  }
  return broker;
}

/**
 * Fences a broker: it loses all leaderships and leaves every ISR. If that takes an ISR below min
 * ISR, the broker moves to the ELR (KIP-966). Does nothing if the broker is already fenced.
 *
 * The fencing record comes last. If only some of several batches survive a failover, the broker is
 * still unfenced and the operation is repeated.
 */
export function fenceBroker(
  image: MetadataImage,
  brokerId: number,
  topicConfigs: TopicConfigs,
): ControllerResult<null> {
  const broker = registeredBroker(image, brokerId);
  if (broker.isFenced) return { records: [], response: null };
  const records = [
    ...removeFromIsrs(image, brokerId, topicConfigs),
    registrationChange(broker, { fenced: FENCE }),
  ];
  return { records, response: null };
}

/**
 * Fences a broker that is gone (rule `fast-failure-detection`) or whose session has
 * expired. The response says whether anything changed.
 *
 * A stale broker epoch is ignored. An already fenced broker can still hold leaderships, if it
 * restarted cleanly and died before its first heartbeat.
 */
export function fenceDeadBroker(
  image: MetadataImage,
  { brokerId, brokerEpoch }: BrokerIncarnation,
  topicConfigs: TopicConfigs,
): ControllerResult<boolean> {
  const broker = image.brokers.get(brokerId);
  if (broker?.brokerEpoch !== brokerEpoch) return { records: [], response: false };
  const records = [
    ...removeFromIsrs(image, brokerId, topicConfigs, () => ({ deadReplica: brokerId })),
    ...(broker.isFenced ? [] : [registrationChange(broker, { fenced: FENCE })]),
  ];
  return { records, response: records.length > 0 };
}

/**
 * Unfences a broker and elects it for the leaderless partitions that it is eligible to lead. A
 * partition with several last known ELR members waits for a best-log election instead.
 */
export function unfenceBroker(
  image: MetadataImage,
  brokerId: number,
  topicConfigs: TopicConfigs,
): ControllerResult<null> {
  const elections = updatePartitions(
    image,
    topicConfigs,
    (_topic, { leader, replicas }) =>
      leader === NO_LEADER && replicas.includes(brokerId) ? {} : null,
    { joining: brokerId },
  );
  const unfence = registrationChange(registeredBroker(image, brokerId), { fenced: UNFENCE });
  return { records: [unfence, ...elections], response: null };
}

/**
 * Starts a broker's controlled shutdown. The broker leaves the ISR of the partitions that it
 * follows, and hands over those that another ISR member can lead. It keeps leading the rest until
 * it stops.
 */
export function startControlledShutdown(
  image: MetadataImage,
  brokerId: number,
  topicConfigs: TopicConfigs,
): ControllerResult<null> {
  const broker = registeredBroker(image, brokerId);
  const change = registrationChange(broker, { inControlledShutdown: FENCE });
  const moves = updatePartitions(
    image,
    topicConfigs,
    (_topic, partition) =>
      partition.isr.includes(brokerId) && !isOnlyPossibleLeader(image, partition, brokerId)
        ? { isr: partition.isr.filter((id) => id !== brokerId), election: { kind: "clean" } }
        : null,
    { leaving: brokerId },
  );
  return {
    records: [...(broker.isInControlledShutdown ? [] : [change]), ...moves],
    response: null,
  };
}

/** Whether the broker still leads a partition that another ISR member could take over. */
export function hasMovableLeadership(image: MetadataImage, brokerId: number): boolean {
  for (const { partitions } of image.topicsById.values()) {
    for (const partition of partitions) {
      if (partition.leader === brokerId && !isOnlyPossibleLeader(image, partition, brokerId))
        return true;
    }
  }
  return false;
}

/** Whether the broker leads the partition and no other ISR member can take over. */
function isOnlyPossibleLeader(
  image: MetadataImage,
  partition: PartitionImage,
  brokerId: number,
): boolean {
  if (partition.leader !== brokerId) return false;
  return !partition.isr.some(canLeadIn(image, partition, { leaving: brokerId }));
}

/** Handles UnregisterBroker. Throws KafkaError BROKER_ID_NOT_REGISTERED. */
export function unregisterBroker(
  image: MetadataImage,
  brokerId: number,
  topicConfigs: TopicConfigs,
): ControllerResult<null> {
  const broker = image.brokers.get(brokerId);
  if (broker === undefined) {
    throw new KafkaError(
      "BROKER_ID_NOT_REGISTERED",
      `Broker ID ${brokerId} is not currently registered`,
    );
  }
  const { brokerEpoch } = broker;
  // Without a registration we cannot tell whether the broker stops cleanly, so treat its replicas
  // as unclean (rule `restart-fencing`).
  const changes = updatePartitions(
    image,
    topicConfigs,
    (_topic, partition) =>
      isInIsrOrElr(partition, brokerId) || partition.leader === brokerId
        ? { uncleanReplica: brokerId }
        : null,
    { leaving: brokerId },
  );
  const records = [...changes, metadataRecord("unregisterBroker", { brokerId, brokerEpoch })];
  return { records, response: null };
}

/**
 * Handles failed log directories. Their unsynced data is lost (rule `fsync-failure-is-final`), so
 * their replicas move to the last known ELR and lose leadership. A broker with no directory left is
 * fenced.
 */
export function takeDirectoriesOffline(
  image: MetadataImage,
  { brokerId, directoryIds }: { readonly brokerId: number; readonly directoryIds: readonly Uuid[] },
  topicConfigs: TopicConfigs,
): Buffer[] {
  const broker = registeredBroker(image, brokerId);
  const failed = broker.logDirs.filter((id) => directoryIds.includes(id));
  if (failed.length === 0) return [];
  const logDirs = broker.logDirs.filter((id) => !directoryIds.includes(id));
  const changes = updatePartitions(
    image,
    topicConfigs,
    (_topic, partition) =>
      failed.includes(replicaDirectory(partition, brokerId)) &&
      (isInIsrOrElr(partition, brokerId) || partition.leader === brokerId)
        ? { uncleanReplica: brokerId }
        : null,
    { leaving: brokerId },
  );
  if (logDirs.length > 0) return [...changes, registrationChange(broker, { logDirs })];
  return chainOperations(
    image,
    () => changes,
    (current) => fenceBroker(current, brokerId, topicConfigs).records,
  );
}

/**
 * Returns the records that remove a broker from every ISR and from leadership. `targetOf` adds
 * further changes for a partition, or returns null to skip it.
 */
export function removeFromIsrs(
  image: MetadataImage,
  brokerId: number,
  topicConfigs: TopicConfigs,
  targetOf: (partition: PartitionImage) => PartitionTarget | null = () => ({}),
): Buffer[] {
  return updatePartitions(
    image,
    topicConfigs,
    (_topic, partition) => {
      const { isr, leader } = partition;
      if (!isr.includes(brokerId) && leader !== brokerId) return null;
      const target = targetOf(partition);
      return target && { ...target, isr: isr.filter((id) => id !== brokerId) };
    },
    { leaving: brokerId },
  );
}

/** Whether the broker is in the ISR or ELR, and so is known to have all committed records. */
export function isInIsrOrElr(
  { isr, eligibleLeaderReplicas }: PartitionImage,
  brokerId: number,
): boolean {
  return isr.includes(brokerId) || eligibleLeaderReplicas.includes(brokerId);
}

export function registeredBroker(image: MetadataImage, brokerId: number): BrokerImage {
  return must(image.brokers.get(brokerId), "broker must be registered");
}

/**
 * Encodes a BrokerRegistrationChangeRecord in the lowest version that has the changed fields, as
 * Kafka does.
 */
function registrationChange(
  { brokerId, brokerEpoch }: BrokerImage,
  change: Omit<
    Encodable<typeof METADATA_RECORDS.brokerRegistrationChange>,
    "brokerId" | "brokerEpoch"
  >,
): Buffer {
  const version =
    change.logDirs !== undefined ? 2 : change.inControlledShutdown === undefined ? 0 : 1;
  return encodeMetadataRecord("brokerRegistrationChange", version, {
    brokerId,
    brokerEpoch,
    ...change,
  });
}
