import type { Uuid } from "../../../base/ids.ts";
import { errorName, KafkaError } from "../../../protocol/errors/kafka-error.ts";
import type { CreatableTopic } from "../../controller/create-topics.ts";
import type { BrokerValues } from "../../config/keys.ts";
import { shareGroupConfigOf } from "../../config/share-group-config.ts";
import {
  groupOverrides,
  type MetadataImage,
  NO_LEADER,
  topicOverrides,
} from "../../metadata/image.ts";
import type { TopicConfigs } from "../../metadata/topic-configs.ts";
import type { SharePartitionKey } from "../contract.ts";

export interface DestinationDependencies {
  readonly config: BrokerValues;
  readonly topicConfigs: TopicConfigs;
  readonly image: () => MetadataImage;
  /** Creates a topic, and resolves once it is in the image, or with an error. */
  readonly createTopic: (
    topic: CreatableTopic,
  ) => Promise<{ readonly errorCode: number; readonly errorMessage: string | null }>;
}

/** The partition that receives a share partition's dead letters, and the settings for the write. */
export interface Destination {
  readonly topicId: Uuid;
  readonly partitionIndex: number;
  readonly leader: number;
  readonly maxMessageBytes: number;
  readonly copiesRecords: boolean;
}

const ENABLE_KEY = "errors.deadletterqueue.group.enable";

/**
 * Finds the partition for a share partition's dead letters, and creates its topic if that is allowed.
 * Rejects with KafkaError, which is INVALID_CONFIG if the topic may not take dead letters.
 */
export async function destinationOf(
  dependencies: DestinationDependencies,
  key: SharePartitionKey,
): Promise<Destination> {
  const { config, topicConfigs, image } = dependencies;
  const group = shareGroupConfigOf(config, groupOverrides(image(), key.groupId));
  const name = group.deadLetterTopic;
  if (name === null)
    throw new KafkaError("INVALID_CONFIG", `Group ${key.groupId} has no dead-letter topic.`);
  const invalid = (problem: string) =>
    new KafkaError(
      "INVALID_CONFIG",
      `Dead-letter topic ${name} of group ${key.groupId} ${problem}.`,
    );
  const prefix = config["errors.deadletterqueue.topic.name.prefix"];
  if (name.startsWith("__")) throw invalid("must not start with __");
  if (!name.startsWith(prefix))
    throw invalid(`must start with ${prefix} (errors.deadletterqueue.topic.name.prefix)`);
  if (!image().topicsByName.has(name)) {
    if (!config["errors.deadletterqueue.auto.create.topics.enable"]) {
      throw invalid(
        "does not exist, and errors.deadletterqueue.auto.create.topics.enable is false",
      );
    }
    await create(dependencies, name);
  }
  const topic = image().topicsByName.get(name);
  if (topic === undefined) throw new KafkaError("UNKNOWN_TOPIC_OR_PARTITION");
  const topicConfig = topicConfigs.forImage(image()).effective(topicOverrides(image(), name));
  if (!topicConfig[ENABLE_KEY]) throw invalid(`does not have ${ENABLE_KEY}=true`);
  const partitionIndex = key.partitionIndex % topic.partitions.length;
  const leader = topic.partitions[partitionIndex]?.leader ?? NO_LEADER;
  if (leader === NO_LEADER) throw new KafkaError("LEADER_NOT_AVAILABLE");
  return {
    topicId: topic.topicId,
    partitionIndex,
    leader,
    maxMessageBytes: topicConfig["max.message.bytes"],
    copiesRecords: group.copiesDeadLetters,
  };
}

async function create({ createTopic }: DestinationDependencies, name: string): Promise<void> {
  const { errorCode, errorMessage } = await createTopic({
    name,
    numPartitions: -1,
    replicationFactor: -1,
    assignments: [],
    configs: [
      { name: ENABLE_KEY, value: "true" },
      { name: "message.timestamp.type", value: "CreateTime" },
    ],
  });
  if (errorCode !== 0) throw new KafkaError(errorName(errorCode), errorMessage ?? undefined);
}
