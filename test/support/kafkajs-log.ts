import { setTimeout as pause } from "node:timers/promises";
import kafkajs, { type Consumer, type Kafka, type KafkaConfig } from "kafkajs";
import { retryUntilSuccess } from "./until.ts";

process.env["KAFKAJS_NO_PARTITIONER_WARNING"] = "1";

/** Creates a kafkajs client that keeps retrying while a broker is down. */
export function kafkaClient(...bootstrap: readonly string[]): Kafka {
  return kafkaClientWith({ brokers: [...bootstrap] });
}

/** Like `kafkaClient`, with further options such as `ssl`. */
export function kafkaClientWith(config: KafkaConfig): Kafka {
  return new kafkajs.Kafka({
    clientId: "test",
    logLevel: kafkajs.logLevel.NOTHING,
    retry: { initialRetryTime: 50, maxRetryTime: 200, factor: 0.2, retries: 200 },
    ...config,
  });
}

const MAX_DISCONNECT_MS = 10_000;

/**
 * Disconnects a consumer, with a timeout. After its coordinator has crashed, kafkajs sometimes
 * hangs in `disconnect()` even though it has left the group and closed its connections.
 */
export async function disconnectConsumer(consumer: Consumer): Promise<void> {
  await Promise.race([consumer.disconnect(), pause(MAX_DISCONNECT_MS, undefined, { ref: false })]);
}

export interface LogEntry {
  readonly partition: number;
  readonly offset: number;
  readonly key: string | null;
  readonly value: string;
}

/** Reads every partition of a topic from its log start offset to its current high watermark. */
export async function readTopic(kafka: Kafka, topic: string): Promise<LogEntry[]> {
  // Retry: a newly elected leader may not know of its election or its high watermark yet.
  const offsets = await retryUntilSuccess(() => offsetsOf(kafka, topic));
  const ends = new Map(
    offsets
      .filter(({ low, high }) => Number(high) > Number(low))
      .map(({ partition, high }) => [partition, Number(high)]),
  );
  if (ends.size === 0) return [];
  const consumer = kafka.consumer({
    groupId: `reader-${process.hrtime.bigint()}`,
    maxWaitTimeInMs: 100,
  });
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  const found = await new Promise<LogEntry[]>((resolve, reject) => {
    let entries: LogEntry[] = [];
    let missing: typeof ends = new Map(ends);
    consumer.on(consumer.events.CRASH, ({ payload: { error, restart } }) => {
      if (!restart) reject(error);
      // A new or loading coordinator rejected the consumer, which restarts from the beginning on
      // its own.
      [entries, missing] = [[], new Map(ends)];
    });
    consumer
      .run({
        autoCommit: false,
        eachMessage: ({ partition, message }) => {
          entries.push({
            partition,
            offset: Number(message.offset),
            key: message.key?.toString() ?? null,
            value: message.value?.toString() ?? "",
          });
          if (Number(message.offset) + 1 >= (missing.get(partition) ?? 0))
            missing.delete(partition);
          if (missing.size === 0) resolve(entries);
          return Promise.resolve();
        },
      })
      .catch(reject);
  });
  await consumer.disconnect();
  return found;
}

/** Fetches a topic's offsets with a new admin client, which has no stale leader metadata. */
async function offsetsOf(kafka: Kafka, topic: string) {
  const admin = kafka.admin();
  await admin.connect();
  try {
    return await admin.fetchTopicOffsets(topic);
  } finally {
    await admin.disconnect();
  }
}
