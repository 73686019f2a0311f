import { ZERO_UUID } from "../../../base/ids.ts";
import { APIS } from "../../../protocol/apis.ts";
import { errorCode, errorMessage } from "../../../protocol/errors/kafka-error.ts";
import type {
  DescribeQuorumRequest,
  DescribeQuorumResponse,
} from "../../../protocol/messages/55-describe-quorum.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import type { MetadataManager } from "../../lifecycle/metadata-manager.ts";
import { DESCRIBE_QUORUM } from "../../controller/quorum-commands.ts";
import { CLUSTER_METADATA_TOPIC } from "../../../protocol/topic-names.ts";
import { QUORUM_TIMEOUT_MS } from "./raft-voters.ts";
import { ON_CONTROLLER } from "../authorization.ts";

// DescribeQuorum, versions 0-2 (KIP-595). Any broker accepts the request and forwards it to the
// active controller.
//
// - v1: last fetch and last caught-up timestamps (KIP-836)
// - v2: error messages, directory ids and voter endpoints (KIP-853)

type Partition = DescribeQuorumResponse["topics"][number]["partitions"][number];

const FIRST_VERSION_WITH_DIRECTORIES = 2;

export function describeQuorumHandler({
  metadata,
}: {
  readonly metadata: Pick<MetadataManager, "execute">;
}): TypedApiHandler<typeof APIS.describeQuorum.request, typeof APIS.describeQuorum.response> {
  return handlerFor(APIS.describeQuorum, ON_CONTROLLER, async (request, context) => {
    const { apiVersion } = context;
    if (!isForMetadataPartition(request)) {
      const none = { errorCode: errorCode("NONE"), errorMessage: null };
      return { ...none, topics: unknownPartitions(request), nodes: [] };
    }
    const response = await metadata.execute(DESCRIBE_QUORUM, request, QUORUM_TIMEOUT_MS, context);
    return apiVersion >= FIRST_VERSION_WITH_DIRECTORIES ? response : withoutDirectories(response);
  });
}

function withoutDirectories(response: DescribeQuorumResponse): DescribeQuorumResponse {
  const bare = (replicas: Partition["currentVoters"]) =>
    replicas.map((each) => ({ ...each, replicaDirectoryId: ZERO_UUID }));
  return {
    ...response,
    topics: response.topics.map(({ topicName, partitions }) => ({
      topicName,
      partitions: partitions.map((partition) => ({
        ...partition,
        currentVoters: bare(partition.currentVoters),
        observers: bare(partition.observers),
      })),
    })),
    nodes: [],
  };
}

function isForMetadataPartition({ topics }: DescribeQuorumRequest): boolean {
  const [topic, ...otherTopics] = topics;
  const [partition, ...otherPartitions] = topic?.partitions ?? [];
  return (
    topic?.topicName === CLUSTER_METADATA_TOPIC &&
    partition?.partitionIndex === 0 &&
    otherTopics.length + otherPartitions.length === 0
  );
}

function unknownPartitions({ topics }: DescribeQuorumRequest): DescribeQuorumResponse["topics"] {
  return topics.map(({ topicName, partitions }) => ({
    topicName,
    partitions: partitions.map(({ partitionIndex }) => unknownPartition(partitionIndex)),
  }));
}

function unknownPartition(partitionIndex: number): Partition {
  return {
    partitionIndex,
    errorCode: errorCode("UNKNOWN_TOPIC_OR_PARTITION"),
    errorMessage: errorMessage("UNKNOWN_TOPIC_OR_PARTITION"),
    leaderId: 0,
    leaderEpoch: 0,
    highWatermark: 0,
    currentVoters: [],
    observers: [],
  };
}
