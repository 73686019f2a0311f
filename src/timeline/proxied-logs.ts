import { isUuid, ZERO_UUID } from "../base/ids.ts";
import { APIS } from "../protocol/apis.ts";
import { errorName } from "../protocol/errors/kafka-error.ts";
import type { MetadataResponse } from "../protocol/messages/03-metadata.ts";
import { type Copier, type ReplicationSource, NotFinalError, UnreadableError } from "./copier.ts";
import { copyUntilFinal, emptyLogOf, type LogCopies } from "./final-logs.ts";
import type { AuditJob } from "./job.ts";
import type { MetadataHistory } from "./metadata-history.ts";
import type { UsedPartition } from "./used-partitions.ts";

/** Before version 4, a Metadata request cannot forbid the creation of the topics that it names. */
const METADATA_VERSIONS = { first: 4, last: 12 };
const DELETED = "its topic has been deleted. Audit before you delete a topic";

type TopicMetadata = MetadataResponse["topics"][number];

/** Each broker's view of the topics, by name, or the reason why no broker has given one. */
type Views = readonly ReadonlyMap<string | null, TopicMetadata>[] | NotFinalError;

/**
 * Copies the logs of the partitions that clients have used through the proxy. The ledger's leaders are only
 * samples, so it asks the brokers.
 */
export function copyProxiedLogs(
  job: AuditJob,
  partitions: readonly UsedPartition[],
  { currentStates, lostTopicIds }: Pick<MetadataHistory, "currentStates" | "lostTopicIds">,
): Promise<LogCopies> {
  const sampledEpochs = new Map(
    currentStates.map((state) => [`${state.topicId}.${state.partition}`, state.leaderEpoch]),
  );
  return copyUntilFinal(job, async (copier) => {
    const views = partitions.length === 0 ? [] : await describeTopics(job, copier, partitions);
    return partitions
      .filter((used) => used.hasExisted || !isUnknown(views, used))
      .map((used) => ({
        ...used,
        copy: async () => {
          if (lostTopicIds.has(used.topicId)) return emptyLogOf(used);
          const minEpoch = sampledEpochs.get(`${used.topicId}.${used.partition}`) ?? -1;
          const state = locate(views, used, minEpoch);
          return copier.copy(state);
        },
      }));
  });
}

/** Asks all brokers, because one that is cut off from the controller still names itself as the leader. */
async function describeTopics(
  { brokers }: AuditJob,
  copier: Copier,
  partitions: readonly UsedPartition[],
): Promise<Views> {
  const names = new Set(partitions.map(({ topic }) => topic).filter((name) => name !== ""));
  const topics = [...names].map((name) => ({ name, topicId: ZERO_UUID }));
  const request = {
    topics,
    allowAutoTopicCreation: false,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  };
  let failure = new NotFinalError("no broker is known");
  const views = await Promise.all(
    brokers.map(async ({ nodeId }) => {
      try {
        const send = copier.senderTo(
          nodeId,
          `no broker has described its topic, and node ${nodeId}`,
        );
        const response = await send(APIS.metadata, METADATA_VERSIONS, request);
        return [new Map(response.topics.map((topic) => [topic.name, topic]))];
      } catch (error) {
        if (!(error instanceof NotFinalError)) throw error;
        failure = error;
        return [];
      }
    }),
  );
  return views.flat().length === 0 ? failure : views.flat();
}

/** Whether all brokers that have responded agree that the partition does not exist. */
function isUnknown(views: Views, { topic: name, partition }: UsedPartition): boolean {
  if (views instanceof NotFinalError) return false;
  return views.every((view) => {
    const topic = view.get(name);
    if (topic === undefined) return true;
    if (topic.errorCode === 0) return partition < 0 || partition >= topic.partitions.length;
    const error = errorName(topic.errorCode);
    return error === "UNKNOWN_TOPIC_OR_PARTITION" || error === "INVALID_TOPIC_EXCEPTION";
  });
}

/** Returns the leader of the highest epoch that any broker knows. Throws NotFinalError. */
function locate(views: Views, used: UsedPartition, minEpoch: number): ReplicationSource {
  if (views instanceof NotFinalError) throw views;
  const { topic, topicId, partition } = used;
  if (topic === "") {
    throw new UnreadableError(
      `the proxy has not learned the name of the topic with id ${topicId}. Run again`,
    );
  }
  if (isUnknown(views, used)) throw new UnreadableError(DELETED);
  const described = views.flatMap((view) => view.get(topic) ?? []);
  const sameTopic = described.filter((each) => !isOtherIncarnation(each, used));
  if (sameTopic.length === 0) throw new UnreadableError(DELETED);
  const [newest] = sameTopic
    .flatMap(({ partitions }) => partitions.filter((each) => each.partitionIndex === partition))
    .sort((a, b) => b.leaderEpoch - a.leaderEpoch || b.leaderId - a.leaderId);
  if (newest === undefined) throw new NotFinalError("it has no leader");
  const { leaderId, leaderEpoch, isrNodes: isr } = newest;
  if (leaderEpoch >= 0 && leaderEpoch < minEpoch) {
    throw new NotFinalError(`no broker that responds knows of its leader epoch ${minEpoch}`);
  }
  return { topic, topicId, partition, leader: leaderId < 0 ? null : leaderId, leaderEpoch, isr };
}

function isOtherIncarnation(described: TopicMetadata, { topic, topicId }: UsedPartition): boolean {
  const hasIds = described.topicId !== ZERO_UUID && topicId !== topic && isUuid(topicId);
  return hasIds && described.topicId !== topicId;
}
