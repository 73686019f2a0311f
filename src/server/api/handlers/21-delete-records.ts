import { clampInt64 } from "../../../base/int64.ts";
import { APIS } from "../../../protocol/apis.ts";
import { errorCode, KafkaError } from "../../../protocol/errors/kafka-error.ts";
import type { DeleteRecordsRequest } from "../../../protocol/messages/21-delete-records.ts";
import type { ReplicaManager } from "../../../replica/manager.ts";
import { toKafkaError } from "../../../replica/partition/errors.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import { isInternalTopic } from "../../../protocol/topic-names.ts";

// DeleteRecords, versions 0-2 (KIP-107); v2 is flexible.
//
// The records become unreadable immediately. The response waits, up to the request's timeout, until
// every live replica has durably advanced its log start offset, so that a crash cannot bring the
// records back. Kafka does not wait for that: it checkpoints the log start offset once a minute.

type PartitionRequest = DeleteRecordsRequest["topics"][number]["partitions"][number];

interface PartitionResponse {
  readonly partitionIndex: number;
  readonly lowWatermark: number;
  readonly errorCode: number;
}

/** Creates the DeleteRecords handler. */
export function deleteRecordsHandler(dependencies: {
  readonly replicas: ReplicaManager;
}): TypedApiHandler<typeof APIS.deleteRecords.request, typeof APIS.deleteRecords.response> {
  const { replicas } = dependencies;
  const rights = { inHandler: "Delete on each topic" };
  return handlerFor(APIS.deleteRecords, rights, async ({ topics, timeoutMs }, { access }) => {
    const requested = withoutRepeats(topics).filter(({ partitions }) => partitions.length > 0);
    // Start all deletions before awaiting any, so that one checkpoint covers them all.
    const responses = requested.map(async ({ name, partitions }) => ({
      name,
      partitions: access.authorize("Delete", "Topic", name)
        ? await Promise.all(
            partitions.map((each) => deleteFromPartition(replicas, name, each, timeoutMs)),
          )
        : partitions.map(denied),
    }));
    return { throttleTimeMs: 0, topics: await Promise.all(responses) };
  });
}

/** Keeps the last entry of each partition, as Kafka does. */
function withoutRepeats(topics: DeleteRecordsRequest["topics"]): DeleteRecordsRequest["topics"] {
  const byName = Map.groupBy(topics, ({ name }) => name);
  return Array.from(byName, ([name, entries]) => {
    const all = entries.flatMap(({ partitions }) => partitions);
    const byIndex = new Map(all.map((partition) => [partition.partitionIndex, partition]));
    return { name, partitions: [...byIndex.values()] };
  });
}

async function deleteFromPartition(
  replicas: ReplicaManager,
  topic: string,
  { partitionIndex, offset }: PartitionRequest,
  timeoutMs: number,
): Promise<PartitionResponse> {
  try {
    if (isInternalTopic(topic)) throw new KafkaError("INVALID_TOPIC_EXCEPTION");
    const partition = replicas.find(replicas.topicByName(topic), partitionIndex, false);
    if (typeof partition === "string") throw new KafkaError(partition);
    const { deletions } = replicas;
    const { lowWatermark, isTimedOut } = await deletions.deleteBefore(
      partition,
      clampInt64(offset),
      timeoutMs,
    );
    const error = isTimedOut ? "REQUEST_TIMED_OUT" : "NONE";
    return { partitionIndex, lowWatermark, errorCode: errorCode(error) };
  } catch (error) {
    return { partitionIndex, lowWatermark: -1, errorCode: toKafkaError(error).code };
  }
}

function denied({ partitionIndex }: PartitionRequest): PartitionResponse {
  return { partitionIndex, lowWatermark: -1, errorCode: errorCode("TOPIC_AUTHORIZATION_FAILED") };
}
