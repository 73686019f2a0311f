import type { Uuid } from "../../../base/ids.ts";
import { KafkaError } from "../../../protocol/errors/kafka-error.ts";
import { validateClientBatch } from "../../../protocol/records/batch.ts";
import type { ClientBatches } from "../../../replica/client-batches.ts";
import type { ReplicaManager } from "../../../replica/manager.ts";
import { AckGroup } from "../../../replica/partition/delayed.ts";
import { toKafkaError } from "../../../replica/partition/errors.ts";

/** How long a batch of dead letters waits for its acknowledgement, as in Kafka. */
export const APPEND_TIMEOUT_MS = 30_000;

/** A record batch for a partition of a dead-letter topic. */
export interface DeadLetterBatch {
  readonly topicId: Uuid;
  readonly partitionIndex: number;
  readonly batch: Buffer;
}

/** Appends a batch on its partition's leader, like a Produce with acks=all. Rejects with KafkaError. */
export type AppendDeadLetters = (request: DeadLetterBatch) => Promise<void>;

/** Returns the AppendDeadLetters of this broker's partitions. The topic's configs apply as to a producer. */
export function deadLetterAppender(
  replicas: Pick<ReplicaManager, "find" | "topicById" | "waitForAcks">,
  clientBatches: ClientBatches,
): AppendDeadLetters {
  return async ({ topicId, partitionIndex, batch }) => {
    const partition = replicas.find(replicas.topicById(topicId), partitionIndex, true);
    if (typeof partition === "string") throw new KafkaError(partition);
    try {
      validateClientBatch(batch, partition);
      const { lastOffset } = await partition.appendPrepared(
        batch,
        (records, config) => clientBatches.prepare(records, config),
        { requiredAcks: -1, origin: "client" },
      );
      const acks = new AckGroup();
      const ack = acks.add(partition, lastOffset + 1, -1);
      await replicas.waitForAcks(acks, APPEND_TIMEOUT_MS);
      if (ack.rejection !== null) throw ack.rejection;
    } catch (error) {
      throw toKafkaError(error);
    }
  };
}
