import {
  decodeMetadataRecord,
  type MetadataRecord,
} from "../../../../src/protocol/metadata-records.ts";
import {
  bootstrapCluster,
  registerBroker,
  type RegisterBrokerCommand,
} from "../../../../src/server/controller/broker-registration.ts";
import { unfenceBroker } from "../../../../src/server/controller/fencing/operations.ts";
import type { ControllerResult } from "../../../../src/server/controller/core/controller.ts";
import { EMPTY_IMAGE, type MetadataImage } from "../../../../src/server/metadata/image.ts";
import { ImageBuilder } from "../../../../src/server/metadata/image-builder.ts";
import {
  createTopics,
  type CreatableTopic,
} from "../../../../src/server/controller/create-topics.ts";
import { TopicConfigs } from "../../../../src/server/metadata/topic-configs.ts";
import { UNRESTRICTED } from "../../../../src/server/security/acl/access.ts";
import { nextUuid } from "../../../support/uuids.ts";

/** Returns a new, deterministic UUID on each call. */
export const uuid = nextUuid;

export const DEFAULTS = {
  numPartitions: 1,
  replicationFactor: 1,
  topicConfigs: new TopicConfigs(() => null),
};

/** Returns the image after committing the records as one batch. */
export function apply(image: MetadataImage, records: readonly Buffer[]): MetadataImage {
  if (records.length === 0) return image;
  const builder = new ImageBuilder(image);
  builder.replayBatch({
    baseOffset: image.offset + 1,
    lastOffset: image.offset + records.length,
    leaderEpoch: 1,
    timestampMs: 0,
    records,
  });
  return builder.build().image;
}

/** Runs controller operations in sequence, applying each one's records before the next. */
export function runOperations(
  image: MetadataImage,
  ...operations: ((image: MetadataImage) => ControllerResult<unknown>)[]
): MetadataImage {
  return operations.reduce((current, run) => apply(current, run(current).records), image);
}

export function decoded(records: readonly Buffer[]): MetadataRecord[] {
  return records.map((record) => decodeMetadataRecord(record));
}

export function registration(
  brokerId: number,
  over: Partial<RegisterBrokerCommand> = {},
): RegisterBrokerCommand {
  return {
    brokerId,
    incarnationId: uuid(),
    endPoints: [
      { name: "PLAINTEXT", host: `host${brokerId}`, port: 9092, securityProtocol: 0 },
      { name: "OUTSIDE", host: "example.com", port: 19090 + brokerId, securityProtocol: 0 },
    ],
    rack: null,
    logDirs: [uuid()],
    previousBrokerEpoch: null,
    ...over,
  };
}

/** Returns the image of a bootstrapped cluster with these brokers, all unfenced. */
export function clusterOf(...brokerIds: number[]): MetadataImage {
  return runOperations(
    EMPTY_IMAGE,
    bootstrapCluster,
    ...brokerIds.flatMap((brokerId) => [
      (image: MetadataImage) => registerBroker(image, registration(brokerId), image.offset + 1),
      (image: MetadataImage) => unfenceBroker(image, brokerId, DEFAULTS.topicConfigs),
    ]),
  );
}

export function topic(name: string, over: Partial<CreatableTopic> = {}): CreatableTopic {
  return { name, numPartitions: -1, replicationFactor: -1, assignments: [], configs: [], ...over };
}

/** Returns the image after creating the topics. Throws if one is rejected. */
export function withTopics(image: MetadataImage, ...topics: CreatableTopic[]): MetadataImage {
  const topicIds = topics.map(() => uuid());
  const { records, response } = createTopics(
    image,
    { topics, topicIds, validateOnly: false },
    DEFAULTS,
    UNRESTRICTED,
  );
  const rejection = response.find(({ errorCode }) => errorCode !== 0);
  if (rejection !== undefined) throw new Error(`cannot create ${JSON.stringify(rejection)}`);
  return apply(image, records);
}
