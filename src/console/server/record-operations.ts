// The operations that read and write records.
import { partitionForKey } from "../../client/partitioner.ts";
import { Limiter } from "../../base/limiter.ts";
import { ClusterError } from "../../client/errors.ts";
import type { SendRequest } from "../../client/send-request.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import { isInternalTopic } from "../../protocol/topic-names.ts";
import type { ConsoleOperations } from "../api/operations.ts";
import type { NewRecord, ProducedRecord, RecordPage, RecordQuery } from "../api/records.ts";
import type { Attachment } from "./attachment.ts";
import { checked } from "./kafka/errors.ts";
import { bytesOf, sendRecord } from "./records/produce.ts";
import { readRecords } from "./records/read.ts";
import { TopicSource } from "./records/topic-source.ts";

/** Each read may hold its whole byte budget in memory. */
const MAX_CONCURRENT_READS = 4;
/** The errors that a leader returns only before the append. After any other, the record may be in its log. */
const REJECTED_BEFORE_APPEND = new Set(["NOT_ENOUGH_REPLICAS", "TOPIC_AUTHORIZATION_FAILED"]);

export function recordOperationsOf(cluster: Attachment) {
  const reads = new Limiter(MAX_CONCURRENT_READS);
  let keylessCount = 0;
  return {
    records: (query) => reads.run(() => read(cluster, query)),
    produce: async (record) => {
      const key = bytesOf(record, "key");
      if (isInternalTopic(record.topic)) {
        throw new ClusterError(
          "INVALID_ARGUMENT",
          `Cannot produce to ${record.topic}: it is internal.`,
        );
      }
      const { length } = (await cluster.findTopic(record.topic)).partitions;
      const partition =
        record.partition ?? (key === null ? keylessCount++ % length : partitionForKey(key, length));
      return produce(cluster, record, partition);
    },
  } satisfies Partial<ConsoleOperations>;
}

async function read(cluster: Attachment, query: RecordQuery): Promise<RecordPage> {
  const { topic, partition } = query;
  const { topicId, partitions: all } = await cluster.findTopic(topic);
  const partitions =
    partition === undefined ? all : [await cluster.findPartition(topic, partition)];
  const { nodes } = await cluster.monitor.latest();
  cluster.checkConnected();
  // Each request to a broker that is known to be offline would only wait for its timeout.
  const senders = new Map<number | null, SendRequest | null>(
    nodes.filter(({ isOnline }) => isOnline).map(({ id }) => [id, cluster.senderTo(id, "read")]),
  );
  const leaders = partitions.flatMap((each) => {
    const send = senders.get(each.leader);
    return send ? [[each.partition, send] as const] : [];
  });
  const source = new TopicSource(topic, topicId, new Map(leaders));
  return readRecords({ clock: cluster.clock, source }, partitions, query);
}

async function produce(
  cluster: Attachment,
  record: NewRecord,
  partition: number,
): Promise<ProducedRecord> {
  // The record is never sent twice, because a broker that did not respond may have appended it. So the
  // leader comes from a fresh sample, and not from one that may precede an election.
  await cluster.monitor.fresh();
  cluster.checkConnected();
  const action = `produce to ${record.topic}-${partition}`;
  const { leader } = await cluster.findPartition(record.topic, partition);
  const send = cluster.senderTo(leader, "change");
  if (send === null) throw new ClusterError("INVALID_STATE", `Cannot ${action}: it has no leader.`);
  try {
    const result = await sendRecord(send, record, {
      partition,
      timestampMs: cluster.clock.wallMs(),
    });
    return { partition, offset: checked(action, result).baseOffset };
  } catch (error) {
    if (!(error instanceof ClusterError) || error.code === "INVALID_ARGUMENT") throw error;
    const { cause } = error;
    const isRejected = cause instanceof KafkaError && REJECTED_BEFORE_APPEND.has(cause.errorName);
    const outcome = isRejected ? "was not stored" : "may have been stored";
    throw new ClusterError(error.code, `The record ${outcome}. ${error.message}`, { cause: error });
  }
}
