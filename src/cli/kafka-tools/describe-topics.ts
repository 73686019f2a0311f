import { checked } from "../../client/checked.ts";
import type { SendRequest } from "../../client/send-request.ts";
import { APIS } from "../../protocol/apis.ts";
import { errorName } from "../../protocol/errors/kafka-error.ts";
import type { ListPartitionReassignmentsResponse } from "../../protocol/messages/46-list-partition-reassignments.ts";
import type { DescribeTopicPartitionsResponse } from "../../protocol/messages/75-describe-topic-partitions.ts";

type Topic = DescribeTopicPartitionsResponse["topics"][number];
type Partition = Topic["partitions"][number];
type Reassignment = ListPartitionReassignmentsResponse["topics"][number]["partitions"][number];

const TOPIC_RESOURCE = 2;
const DEFAULT_CONFIG = 5;

/** Resolves with the lines of `kafka-topics --describe`: one for each topic, followed by one for each of its partitions. */
export async function describeTopics(
  send: SendRequest,
  names: readonly string[],
): Promise<string[]> {
  // This request comes first because it may wait for a new active controller, and leaders may change meanwhile.
  const reassignments = await readReassignments(send);
  const lines: string[] = [];
  for (const name of names) {
    const configs = await readConfigs(send, name);
    const { topicId, partitions } = await readTopic(send, name);
    const reassignmentOf = (partitionIndex: number) =>
      reassignments.get(name)?.find((each) => each.partitionIndex === partitionIndex);
    const replicaCount = partitions[0]?.replicaNodes.length ?? 0;
    lines.push(
      fieldsText({
        Topic: name,
        TopicId: topicId,
        PartitionCount: partitions.length,
        ReplicationFactor: replicaCount - (reassignmentOf(0)?.addingReplicas.length ?? 0),
        Configs: configs,
      }),
      ...partitions.map((each) => partitionLine(name, each, reassignmentOf(each.partitionIndex))),
    );
  }
  return lines;
}

function partitionLine(topic: string, partition: Partition, reassignment?: Reassignment): string {
  const fields = fieldsText({
    Topic: topic,
    Partition: partition.partitionIndex,
    Leader: partition.leaderId === -1 ? "none" : partition.leaderId,
    Replicas: partition.replicaNodes,
    Isr: partition.isrNodes,
    ...(reassignment && {
      "Adding Replicas": reassignment.addingReplicas,
      "Removing Replicas": reassignment.removingReplicas,
    }),
    Elr: partition.eligibleLeaderReplicas ?? "N/A",
    LastKnownElr: partition.lastKnownElr ?? "N/A",
  });
  return `\t${fields}`;
}

/** Separates fields with tabs, and the items of a list with commas. */
function fieldsText(
  fields: Record<string, string | number | readonly (string | number)[]>,
): string {
  return Object.entries(fields)
    .map(([name, value]) => `${name}: ${String(value)}`)
    .join("\t");
}

/** Reads a topic's partitions from `cursor` on. The broker returns them in pages (KIP-966). */
async function readTopic(
  send: SendRequest,
  name: string,
  cursor: DescribeTopicPartitionsResponse["nextCursor"] = null,
): Promise<Topic> {
  const page = await send(APIS.describeTopicPartitions, 0, { topics: [{ name }], cursor });
  const topic = checked(page.topics[0]);
  if (page.nextCursor === null) return topic;
  const rest = await readTopic(send, name, page.nextCursor);
  return { ...topic, partitions: [...topic.partitions, ...rest.partitions] };
}

/** Reads the configs that the topic or the broker sets, as sorted `name=value` pairs. */
async function readConfigs(send: SendRequest, topic: string): Promise<string[]> {
  const resources = [
    { resourceType: TOPIC_RESOURCE, resourceName: topic, configurationKeys: null },
  ];
  const { results } = await send(APIS.describeConfigs, 1, { resources });
  return checked(results[0])
    .configs.filter(({ configSource }) => configSource !== DEFAULT_CONFIG)
    .map(({ name, value }) => `${name}=${value}`)
    .sort();
}

/** Reads the reassignments in progress, by topic. A user who may describe topics but not the cluster sees none. */
async function readReassignments(send: SendRequest): Promise<Map<string, readonly Reassignment[]>> {
  const response = await send(APIS.listPartitionReassignments, 0, { topics: null });
  if (errorName(response.errorCode) === "CLUSTER_AUTHORIZATION_FAILED") return new Map();
  return new Map(checked(response).topics.map(({ name, partitions }) => [name, partitions]));
}
