import { APIS } from "../../../protocol/apis.ts";
import { errorCode, KafkaError } from "../../../protocol/errors/kafka-error.ts";
import type { DeleteRecordsRequest } from "../../../protocol/messages/21-delete-records.ts";
import type { ReplicaManager } from "../../../replica/manager.ts";
import { refusalOf } from "../../../replica/partition/rejection.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { isInternalTopic } from "../../metadata/topic-names.ts";

// DeleteRecords, versions 0-2 (KIP-107); 2 is flexible. The records are out of sight at once. The answer waits, within the
// request's timeout, until they are gone on all replicas that are up, and until no crash brings them back there, which Kafka
// does not: it notes a log's start once a minute.

type PartitionRequest = DeleteRecordsRequest["topics"][number]["partitions"][number];

interface PartitionAnswer {
  readonly partitionIndex: number;
  readonly lowWatermark: number;
  readonly errorCode: number;
}

/** The handler of DeleteRecords. */
export function deleteRecordsHandler(dependencies: {
  readonly replicas: ReplicaManager;
}): TypedApiHandler<typeof APIS.deleteRecords.request, typeof APIS.deleteRecords.response> {
  const { replicas } = dependencies;
  return handlerFor(APIS.deleteRecords, async ({ topics, timeoutMs }) => {
    // All begin before one is waited for: their partitions' starts are noted together.
    const answers = topics.map(async ({ name, partitions }) => ({
      name,
      partitions: await Promise.all(
        partitions.map((each) => answerOf(replicas, name, each, timeoutMs)),
      ),
    }));
    return { throttleTimeMs: 0, topics: await Promise.all(answers) };
  });
}

async function answerOf(
  replicas: ReplicaManager,
  topic: string,
  { partitionIndex, offset }: PartitionRequest,
  timeoutMs: number,
): Promise<PartitionAnswer> {
  try {
    if (isInternalTopic(topic)) throw new KafkaError("INVALID_TOPIC_EXCEPTION");
    const partition = replicas.find(replicas.topicByName(topic), partitionIndex, false);
    if (typeof partition === "string") throw new KafkaError(partition);
    const { deletions } = replicas;
    const { lowWatermark, isTimedOut } = await deletions.deleteBefore(partition, offset, timeoutMs);
    const error = isTimedOut ? "REQUEST_TIMED_OUT" : "NONE";
    return { partitionIndex, lowWatermark, errorCode: errorCode(error) };
  } catch (error) {
    return { partitionIndex, lowWatermark: -1, errorCode: refusalOf(error).code };
  }
}
