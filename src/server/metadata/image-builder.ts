import { assert, must } from "../../base/assert.ts";
import type { Uuid } from "../../base/ids.ts";
import type { CommittedBatch } from "../../raft/log/committed-batches.ts";
import { decodeMetadataRecord, type MetadataRecord } from "../../protocol/metadata-records.ts";
import {
  type AclImage,
  type BrokerImage,
  type ClientQuotaImage,
  type ConfigImage,
  configKey,
  type ControllerImage,
  EMPTY_IMAGE,
  type MetadataImage,
  type PartitionImage,
  quotaEntityKey,
  type ScramCredentialImage,
  SHARE_VERSION_FEATURE,
  TOPIC_RESOURCE,
  type TopicImage,
} from "./image.ts";
import {
  brokerOf,
  type BrokerRecord,
  changedRegistration,
  controllerOf,
  isBrokerRecord,
  isSecurityRecord,
  isTopicRecord,
  mergeChange,
  partitionOf,
  type RecordOf,
  scramCredentialOf,
  type SecurityRecord,
  type TopicRecord,
} from "./record-replay.ts";
import { hasCollisionCharacters, unifyCollisionCharacters } from "../../protocol/topic-names.ts";

/** The changes between two metadata images, together with both images. */
export interface MetadataDelta {
  readonly previous: MetadataImage;
  readonly image: MetadataImage;
  /** Topics that were created or modified and exist in the new image. */
  readonly changedTopics: readonly TopicImage[];
  /** Topics that exist in `previous` but not in the new image. */
  readonly removedTopics: readonly TopicImage[];
  /**
   * Ids of all deleted topics, including topics that were both created and deleted within this
   * delta.
   */
  readonly removedTopicIds: ReadonlySet<Uuid>;
  /** Names of topics that exist in both images and whose topic-level config changed. */
  readonly reconfiguredTopics: readonly string[];
}

/** Returns the delta from the empty image to `image`, in which every topic counts as changed. */
export function deltaFromEmpty(image: MetadataImage): MetadataDelta {
  return {
    previous: EMPTY_IMAGE,
    image,
    changedTopics: [...image.topicsById.values()],
    removedTopics: [],
    removedTopicIds: new Set(),
    reconfiguredTopics: [],
  };
}

/**
 * Computes a delta by comparing two images. Used when no record sequence connects them, as after
 * loading a snapshot.
 */
export function deltaBetween(previous: MetadataImage, image: MetadataImage): MetadataDelta {
  const removedTopics = [...previous.topicsById.values()].filter(
    ({ topicId }) => !image.topicsById.has(topicId),
  );
  return {
    previous,
    image,
    changedTopics: [...image.topicsById.values()],
    removedTopics,
    removedTopicIds: new Set(removedTopics.map(({ topicId }) => topicId)),
    // The images share no objects, so assume that the config of every surviving topic changed.
    reconfiguredTopics: [...image.topicsById.values()].flatMap(({ name, topicId }) =>
      previous.topicsById.has(topicId) ? [name] : [],
    ),
  };
}

/**
 * Replays metadata records on top of an image to produce a new image and a delta. Unchanged parts
 * are shared with the base image. Replay is deterministic (invariant `state-machine-safety`).
 *
 * Throws InvariantError if a record contradicts the current state, since the log is then not what
 * the controller wrote.
 */
export class ImageBuilder {
  readonly #previous: MetadataImage;
  #offset: number;
  #epoch: number;
  #nextProducerId: number;
  readonly #features: CopyOnWrite<string, number>;
  readonly #brokers: CopyOnWrite<number, BrokerImage>;
  readonly #controllers: CopyOnWrite<number, ControllerImage>;
  readonly #topicsByName: CopyOnWrite<string, TopicImage>;
  readonly #topicsById: CopyOnWrite<Uuid, TopicImage>;
  readonly #collidingNames: CopyOnWrite<string, string>;
  readonly #configs: CopyOnWrite<string, ConfigImage>;
  readonly #acls: CopyOnWrite<Uuid, AclImage>;
  readonly #scramCredentials: CopyOnWrite<string, ReadonlyMap<number, ScramCredentialImage>>;
  readonly #clientQuotas: CopyOnWrite<string, ClientQuotaImage>;
  readonly #touchedTopicIds = new Set<Uuid>();
  readonly #reconfiguredTopics = new Set<string>();
  /**
   * Mutable copies of the partition lists of modified topics, so that a large topic is copied once
   * and not once per record.
   */
  readonly #partitions = new Map<Uuid, PartitionImage[]>();

  constructor(image: MetadataImage) {
    this.#previous = image;
    this.#offset = image.offset;
    this.#epoch = image.epoch;
    this.#nextProducerId = image.nextProducerId;
    this.#features = new CopyOnWrite(image.features);
    this.#brokers = new CopyOnWrite(image.brokers);
    this.#controllers = new CopyOnWrite(image.controllers);
    this.#topicsByName = new CopyOnWrite(image.topicsByName);
    this.#topicsById = new CopyOnWrite(image.topicsById);
    this.#collidingNames = new CopyOnWrite(image.collidingNames);
    this.#configs = new CopyOnWrite(image.configs);
    this.#acls = new CopyOnWrite(image.acls);
    this.#scramCredentials = new CopyOnWrite(image.scramCredentials);
    this.#clientQuotas = new CopyOnWrite(image.clientQuotas);
  }

  /** Replays one committed batch and advances the image's offset to the end of it. */
  replayBatch(batch: CommittedBatch): void {
    assert(
      batch.baseOffset === this.#offset + 1,
      "metadata batch must start at the offset after the image's offset",
      () => ({
        baseOffset: batch.baseOffset,
        offset: this.#offset,
      }),
    );
    for (const value of batch.records) this.replay(decodeMetadataRecord(value));
    this.#offset = batch.lastOffset;
    this.#epoch = batch.leaderEpoch;
  }

  /**
   * Sets the last log offset and epoch that the image covers. Called after replaying a snapshot's
   * records.
   */
  setOffsetAndEpoch(offset: number, epoch: number): void {
    assert(offset >= this.#offset, "image offset must not decrease");
    this.#offset = offset;
    this.#epoch = epoch;
  }

  /** Replays one record without advancing the offset. */
  replay(entry: MetadataRecord): void {
    if (isTopicRecord(entry)) this.#replayTopic(entry);
    else if (isBrokerRecord(entry)) this.#replayBroker(entry);
    else if (isSecurityRecord(entry)) this.#replaySecurity(entry);
    else this.#replayOther(entry);
  }

  /** Returns the new image and its delta. The builder must not be used afterwards. */
  build(): MetadataDelta {
    for (const topicId of this.#partitions.keys()) this.#freeze(topicId);
    this.#partitions.clear();
    const image: MetadataImage = {
      offset: this.#offset,
      epoch: this.#epoch,
      features: this.#features.freeze(),
      brokers: this.#brokers.freeze(),
      controllers: this.#controllers.freeze(),
      topicsByName: this.#topicsByName.freeze(),
      topicsById: this.#topicsById.freeze(),
      collidingNames: this.#collidingNames.freeze(),
      configs: this.#configs.freeze(),
      nextProducerId: this.#nextProducerId,
      acls: this.#acls.freeze(),
      scramCredentials: this.#scramCredentials.freeze(),
      clientQuotas: this.#clientQuotas.freeze(),
    };
    const previous = this.#previous;
    const touched = [...this.#touchedTopicIds];
    return {
      previous,
      image,
      changedTopics: touched.flatMap((topicId) => image.topicsById.get(topicId) ?? []),
      removedTopics: touched.flatMap((topicId) =>
        image.topicsById.has(topicId) ? [] : (previous.topicsById.get(topicId) ?? []),
      ),
      removedTopicIds: new Set(touched.filter((topicId) => !image.topicsById.has(topicId))),
      reconfiguredTopics: [...this.#reconfiguredTopics].filter((name) => {
        const topicId = image.topicsByName.get(name)?.topicId;
        return topicId !== undefined && topicId === previous.topicsByName.get(name)?.topicId;
      }),
    };
  }

  #replayTopic({ kind, record }: TopicRecord): void {
    switch (kind) {
      case "topic":
        this.#addTopic(record);
        return;
      case "partition":
        this.#partitionsOf(record.topicId)[record.partitionId] = partitionOf(record);
        return;
      case "partitionChange": {
        const partitions = this.#partitionsOf(record.topicId);
        const partition = must(
          partitions[record.partitionId],
          "PartitionChangeRecord must refer to an existing partition",
        );
        partitions[record.partitionId] = mergeChange(partition, record);
        return;
      }
      case "removeTopic":
        this.#removeTopic(record.topicId);
        return;
      case "clearElr":
        this.#clearElr(record.topicName);
        return;
    }
  }

  #replayOther({
    kind,
    record,
  }: Exclude<MetadataRecord, TopicRecord | BrokerRecord | SecurityRecord>): void {
    switch (kind) {
      case "config":
        this.#replayConfig(record);
        return;
      case "featureLevel":
        if (record.featureLevel > 0 || record.name === SHARE_VERSION_FEATURE) {
          this.#features.set(record.name, record.featureLevel);
        } else {
          this.#features.delete(record.name);
        }
        return;
      case "producerIds":
        assert(record.nextProducerId > this.#nextProducerId, "nextProducerId must increase");
        this.#nextProducerId = record.nextProducerId;
        return;
      case "noOp":
        return;
      default:
        // This controller never writes other record types. Skipping one would leave the image
        // incomplete.
        assert(false, "metadata record type must be supported", () => kind);
    }
  }

  #addTopic({ name, topicId }: RecordOf<"topic">): void {
    assert(
      !this.#topicsByName.current.has(name),
      "TopicRecord must not reuse the name of an existing topic",
      () => name,
    );
    const topic: TopicImage = { name, topicId, partitions: [] };
    this.#topicsByName.set(name, topic);
    this.#topicsById.set(topicId, topic);
    this.#touchedTopicIds.add(topicId);
    if (hasCollisionCharacters(name)) {
      this.#collidingNames.set(unifyCollisionCharacters(name), name);
    }
  }

  #removeTopic(topicId: Uuid): void {
    const { name } = must(
      this.#topicsById.current.get(topicId),
      "RemoveTopicRecord must refer to an existing topic",
    );
    this.#topicsById.delete(topicId);
    this.#topicsByName.delete(name);
    this.#configs.delete(configKey(TOPIC_RESOURCE, name));
    this.#partitions.delete(topicId);
    this.#touchedTopicIds.add(topicId);
    const unified = unifyCollisionCharacters(name);
    if (this.#collidingNames.current.get(unified) === name) this.#collidingNames.delete(unified);
  }

  /**
   * Clears the eligible leader replicas (ELR) of one topic, or of all topics if the name is empty.
   * They qualified under the old min.insync.replicas, which has changed (rule `strict-min-isr`).
   */
  #clearElr(topicName: string): void {
    const topics = this.#topicsByName.current;
    const cleared =
      topicName === ""
        ? [...topics.values()]
        : [must(topics.get(topicName), "ClearElrRecord must refer to an existing topic")];
    for (const { topicId } of cleared) {
      const partitions = this.#partitionsOf(topicId);
      for (const [index, partition] of partitions.entries()) {
        const { eligibleLeaderReplicas, lastKnownElr, completeReplicas } = partition;
        if ([...eligibleLeaderReplicas, ...lastKnownElr, ...completeReplicas].length === 0)
          continue;
        partitions[index] = {
          ...partition,
          eligibleLeaderReplicas: [],
          lastKnownElr: [],
          completeReplicas: [],
          partitionEpoch: partition.partitionEpoch + 1,
        };
      }
    }
  }

  #replayBroker({ kind, record }: BrokerRecord): void {
    switch (kind) {
      case "registerBroker":
        this.#brokers.set(record.brokerId, brokerOf(record));
        return;
      case "unregisterBroker":
        this.#registered(record.brokerId, record.brokerEpoch);
        this.#brokers.delete(record.brokerId);
        return;
      case "fenceBroker":
      case "unfenceBroker": {
        const broker = this.#registered(record.id, record.epoch);
        this.#brokers.set(record.id, { ...broker, isFenced: kind === "fenceBroker" });
        return;
      }
      case "brokerRegistrationChange": {
        const broker = this.#registered(record.brokerId, record.brokerEpoch);
        this.#brokers.set(record.brokerId, changedRegistration(broker, record));
        return;
      }
      case "registerController":
        this.#controllers.set(record.controllerId, controllerOf(record));
        return;
    }
  }

  #registered(brokerId: number, brokerEpoch: number): BrokerImage {
    const broker = must(
      this.#brokers.current.get(brokerId),
      "record must refer to a registered broker",
    );
    assert(broker.brokerEpoch === brokerEpoch, "record must carry the registered broker epoch");
    return broker;
  }

  #replayConfig(record: RecordOf<"config">): void {
    const key = configKey(record.resourceType, record.resourceName);
    const config = new Map(this.#configs.current.get(key));
    if (record.value === null) config.delete(record.name);
    else config.set(record.name, record.value);
    if (config.size === 0) this.#configs.delete(key);
    else this.#configs.set(key, config);
    if (record.resourceType === TOPIC_RESOURCE) this.#reconfiguredTopics.add(record.resourceName);
  }

  #replaySecurity({ kind, record }: SecurityRecord): void {
    switch (kind) {
      case "accessControlEntry":
        this.#acls.set(record.id, record);
        return;
      case "removeAccessControlEntry":
        this.#acls.delete(record.id);
        return;
      case "userScramCredential":
      case "removeUserScramCredential": {
        const credentials = new Map(this.#scramCredentials.current.get(record.name));
        if (kind === "removeUserScramCredential") credentials.delete(record.mechanism);
        else credentials.set(record.mechanism, scramCredentialOf(record));
        if (credentials.size === 0) this.#scramCredentials.delete(record.name);
        else this.#scramCredentials.set(record.name, credentials);
        return;
      }
      case "clientQuota":
        this.#replayClientQuota(record);
        return;
    }
  }

  #replayClientQuota({ entity, key, value, remove }: RecordOf<"clientQuota">): void {
    const entityKey = quotaEntityKey(entity);
    const values = new Map(this.#clientQuotas.current.get(entityKey)?.values);
    if (remove) values.delete(key);
    else values.set(key, value);
    if (values.size === 0) this.#clientQuotas.delete(entityKey);
    else this.#clientQuotas.set(entityKey, { entity, values });
  }

  #partitionsOf(topicId: Uuid): PartitionImage[] {
    let partitions = this.#partitions.get(topicId);
    if (partitions === undefined) {
      const topic = must(
        this.#topicsById.current.get(topicId),
        "partition record must refer to an existing topic",
      );
      partitions = [...topic.partitions];
      this.#partitions.set(topicId, partitions);
      this.#touchedTopicIds.add(topicId);
    }
    return partitions;
  }

  #freeze(topicId: Uuid): void {
    const partitions = must(
      this.#partitions.get(topicId),
      "modified topic must have a partition list",
    );
    for (let index = 0; index < partitions.length; index += 1) {
      assert(partitions[index] !== undefined, "partition indexes must have no gaps");
    }
    const topic = must(this.#topicsById.current.get(topicId), "modified topic must exist");
    const frozen = { ...topic, partitions };
    this.#topicsById.set(topicId, frozen);
    this.#topicsByName.set(topic.name, frozen);
  }
}

/**
 * A copy-on-write wrapper around a map: the original is never modified, and is copied on the first
 * write.
 */
class CopyOnWrite<K, V> {
  #map: ReadonlyMap<K, V>;
  #copy: Map<K, V> | null = null;

  constructor(map: ReadonlyMap<K, V>) {
    this.#map = map;
  }

  get current(): ReadonlyMap<K, V> {
    return this.#map;
  }

  /** Returns the current map for use in an immutable image. The next write makes a new copy. */
  freeze(): ReadonlyMap<K, V> {
    this.#copy = null;
    return this.#map;
  }

  set(key: K, value: V): void {
    this.#writable().set(key, value);
  }

  delete(key: K): void {
    if (this.#map.has(key)) this.#writable().delete(key);
  }

  #writable(): Map<K, V> {
    if (this.#copy === null) {
      this.#copy = new Map(this.#map);
      this.#map = this.#copy;
    }
    return this.#copy;
  }
}
