import { metadataRecord } from "./core/controller.ts";
import type {
  BrokerImage,
  ControllerImage,
  EndPointImage,
  FeatureRange,
  MetadataImage,
  PartitionImage,
  TopicImage,
} from "../metadata/image.ts";

/**
 * The feature that is written first in a snapshot, because it determines how to read the other
 * records.
 */
const METADATA_VERSION_FEATURE = "metadata.version";

/**
 * Generates the records of a metadata snapshot. Replaying them on the empty image reproduces
 * `image` (invariant `snapshot-matches-log`). The order is Kafka's: features, nodes, topics,
 * configs, client quotas, producer ids, ACLs, SCRAM credentials. Records are generated lazily so
 * that the writer can yield between them.
 */
export function* imageRecords(image: MetadataImage): Generator<Buffer, void, undefined> {
  yield* featureRecords(image);
  for (const broker of image.brokers.values()) yield brokerRecord(broker);
  for (const controller of image.controllers.values()) yield controllerRecord(controller);
  for (const topic of image.topicsById.values()) yield* topicRecords(topic);
  yield* configRecords(image);
  yield* clientQuotaRecords(image);
  const { nextProducerId } = image;
  if (nextProducerId > 0) {
    // Replay does not need to know which broker received the last block.
    yield metadataRecord("producerIds", { brokerId: -1, brokerEpoch: -1, nextProducerId });
  }
  for (const acl of image.acls.values()) yield metadataRecord("accessControlEntry", acl);
  yield* scramCredentialRecords(image);
}

function* featureRecords({ features }: MetadataImage): Generator<Buffer> {
  const record = (name: string, featureLevel: number): Buffer =>
    metadataRecord("featureLevel", { name, featureLevel });
  const metadataVersion = features.get(METADATA_VERSION_FEATURE);
  if (metadataVersion !== undefined) yield record(METADATA_VERSION_FEATURE, metadataVersion);
  for (const [name, level] of features) {
    if (name !== METADATA_VERSION_FEATURE) yield record(name, level);
  }
}

function brokerRecord(broker: BrokerImage): Buffer {
  return metadataRecord("registerBroker", {
    brokerId: broker.brokerId,
    incarnationId: broker.incarnationId,
    brokerEpoch: broker.brokerEpoch,
    endPoints: endPointFields(broker.endPoints),
    features: featureFields(broker.features),
    rack: broker.rack,
    fenced: broker.isFenced,
    inControlledShutdown: broker.isInControlledShutdown,
    logDirs: broker.logDirs,
  });
}

function controllerRecord(controller: ControllerImage): Buffer {
  return metadataRecord("registerController", {
    controllerId: controller.controllerId,
    incarnationId: controller.incarnationId,
    zkMigrationReady: false,
    endPoints: endPointFields(controller.endPoints),
    features: featureFields(controller.features),
  });
}

function* topicRecords({ name, topicId, partitions }: TopicImage): Generator<Buffer> {
  yield metadataRecord("topic", { name, topicId });
  for (const partition of partitions) yield partitionRecord(topicId, partition);
}

/** Encodes the whole state of a partition as a PartitionRecord. */
export function partitionRecord(topicId: TopicImage["topicId"], partition: PartitionImage): Buffer {
  const { partitionIndex: partitionId, eligibleLeaderReplicas, lastKnownElr, ...rest } = partition;
  return metadataRecord("partition", {
    ...rest,
    topicId,
    partitionId,
    // Kafka writes empty lists as null.
    eligibleLeaderReplicas: eligibleLeaderReplicas.length === 0 ? null : eligibleLeaderReplicas,
    lastKnownElr: lastKnownElr.length === 0 ? null : lastKnownElr,
    completeReplicas: partition.completeReplicas.length === 0 ? null : partition.completeReplicas,
  });
}

function* configRecords({ configs }: MetadataImage): Generator<Buffer> {
  for (const [key, config] of configs) {
    const separator = key.indexOf(":");
    const resourceType = Number(key.slice(0, separator));
    const resourceName = key.slice(separator + 1);
    for (const [name, value] of config) {
      yield metadataRecord("config", { resourceType, resourceName, name, value });
    }
  }
}

function* clientQuotaRecords({ clientQuotas }: MetadataImage): Generator<Buffer> {
  for (const { entity, values } of clientQuotas.values()) {
    for (const [key, value] of values) {
      yield metadataRecord("clientQuota", { entity, key, value, remove: false });
    }
  }
}

function* scramCredentialRecords({ scramCredentials }: MetadataImage): Generator<Buffer> {
  for (const [name, credentials] of scramCredentials) {
    for (const [mechanism, credential] of credentials) {
      yield metadataRecord("userScramCredential", { name, mechanism, ...credential });
    }
  }
}

/** Converts endpoints to the shape used in registration records. */
export function endPointFields(endPoints: readonly EndPointImage[]) {
  return endPoints.map(({ name, host, port, securityProtocol }) => ({
    name,
    host,
    port,
    securityProtocol,
  }));
}

/** Converts feature ranges to the shape used in registration records. */
export function featureFields(features: readonly FeatureRange[]) {
  return features.map(({ name, minVersion, maxVersion }) => ({
    name,
    minSupportedVersion: minVersion,
    maxSupportedVersion: maxVersion,
  }));
}
