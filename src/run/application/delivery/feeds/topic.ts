import { setMaxListeners } from "node:events";
import { must } from "../../../../base/assert.ts";
import type { ClusterClient } from "../../../../client/cluster-client.ts";
import { partitionForKey } from "../../../../client/partitioner.ts";
import { PartitionProducer } from "../../../../client/producer.ts";
import {
  deleteRecords,
  ensureTopic,
  overrideInheritedConfigs,
  recreateTopic,
} from "../../../../client/topic-admin.ts";
import { writeTransaction } from "../../../../client/transaction.ts";
import { Deadline } from "../../../../client/wait.ts";
import type { Removal } from "../../../../faults/model/application.ts";
import { FEED_CLIENT_ID, type InputVariant } from "../../../../timeline/run-events.ts";
import { type EndpointKind, parseTopic, TOPIC } from "../common/endpoint.ts";
import type { Feed, FeedSpec, Receipt } from "./feed.ts";
import type { Inputs } from "./inputs.ts";
import { recordOf, recordVariantsOf } from "./variants.ts";

export const NEW_TOPIC_PARTITIONS = 3;
/** How long a transaction stays open. Consumers fetch meanwhile, and ordinary input queues up behind it. */
const OPEN_TRANSACTION_MS = 1_000;
/** The size of the header that pads a record, so that few of them fill a fetch. */
const PADDING_BYTES = 64 * 1024;

export const TOPIC_FEED: EndpointKind<FeedSpec> = {
  ...TOPIC,
  parse: (topic) => ({
    ...parseTopic(topic),
    carries: "record",
    isPiped: false,
    open: (inputs, { connect }) => new TopicFeed(connect(FEED_CLIENT_ID), topic, inputs),
  }),
};

/** Produces each input as a record, to the partition that Kafka's Java producer would choose for its key. */
export class TopicFeed implements Feed {
  readonly maxInFlight = 10_000;
  readonly topic: string;
  readonly chosenKeys = new Map<string, string>();
  readonly #client: ClusterClient;
  readonly #inputs: Inputs;
  readonly #closed = new AbortController();
  readonly #producers: PartitionProducer[] = [];

  constructor(client: ClusterClient, topic: string, inputs: Inputs) {
    this.#client = client;
    this.topic = topic;
    this.#inputs = inputs;
    // Each open transaction listens to the signal, and a step may open several for each partition.
    setMaxListeners(0, this.#closed.signal);
  }

  /**
   * Creates the topic if it does not exist, and makes it durable whatever the brokers' defaults are. Input that the
   * cluster loses would fail the run and say nothing about the application.
   */
  async prepare(): Promise<void> {
    const topic = { name: this.topic, numPartitions: NEW_TOPIC_PARTITIONS };
    const deadline = new Deadline(this.#closed.signal);
    const { partitionCount, replicationFactor } = await ensureTopic(this.#client, deadline, topic);
    await overrideInheritedConfigs(this.#client, deadline, this.topic, {
      // With fewer replicas, a min ISR of 2 would stop the feed whenever one is down.
      ...(replicationFactor >= 3 && { "min.insync.replicas": "2" }),
      "flush.messages": "1",
    });
    this.usePartitions(partitionCount);
  }

  get partitionCount(): number {
    return this.#producers.length;
  }

  /** Spreads later inputs over this many partitions, if that is more than before. */
  usePartitions(count: number): void {
    for (let partition = this.#producers.length; partition < count; partition += 1) {
      const target = { topic: this.topic, partition };
      this.#producers.push(new PartitionProducer(this.#client, target, this.#closed.signal));
    }
  }

  get hasRecurringKeys(): boolean {
    return this.#inputs.hasRecurringKeys;
  }

  get variants(): InputVariant[] {
    return ["aborted", "committed", ...recordVariantsOf(this.#inputs)];
  }

  async send(id: string, variant?: InputVariant, beside = id): Promise<Receipt> {
    const input = this.#inputs.bytesOf(id);
    const key = input.key ?? this.#sharedKeyOf(id, beside);
    // In another partition, a record would lose its order with the others of its key.
    const isInPlace = beside === id || this.hasRecurringKeys;
    const placingKey = isInPlace ? key : (this.#inputs.bytesOf(beside).key ?? key);
    const partition = partitionForKey(placingKey, this.#producers.length);
    if (variant === "aborted" || variant === "committed") {
      const transaction = {
        transactionalId: `${FEED_CLIENT_ID}-${id}`,
        topic: this.topic,
        partition,
        records: [{ ...input, key }],
        openMs: OPEN_TRANSACTION_MS,
        isCommitted: variant === "committed",
      };
      const offset = await writeTransaction(this.#client, transaction, this.#closed.signal);
      return { partition, offset };
    }
    const producer = must(this.#producers[partition], "the feed has been prepared");
    const record = recordOf(this.#inputs, id, { ...input, key }, variant);
    return { partition, offset: await producer.send(record) };
  }

  /** Writes more than `bytes` of padded copies of an input to a partition, in a transaction that it aborts. */
  async abortCopies(id: string, partition: number, bytes: number): Promise<void> {
    const input = this.#inputs.bytesOf(id);
    const padding = { key: "note", value: Buffer.alloc(PADDING_BYTES, "x") };
    const record = {
      ...input,
      key: input.key ?? this.#sharedKeyOf(id, id),
      headers: [...input.headers, padding],
    };
    const transaction = {
      transactionalId: `${FEED_CLIENT_ID}-${id}-copies`,
      topic: this.topic,
      partition,
      records: Array.from({ length: Math.ceil(bytes / PADDING_BYTES) + 1 }, () => record),
      openMs: 0,
      isCommitted: false,
    };
    await writeTransaction(this.#client, transaction, this.#closed.signal);
  }

  /** Removes all records from the topic. No input may be in flight. */
  async remove(removal: Removal): Promise<void> {
    const topic = this.topic;
    const deadline = new Deadline(this.#closed.signal);
    if (removal === "records") {
      for (const partition of this.#producers.keys())
        await deleteRecords(this.#client, deadline, { topic, partition });
      return;
    }
    await recreateTopic(this.#client, deadline, topic);
    // The sequence numbers of the new topic start at zero.
    this.usePartitions(this.#producers.splice(0).length);
  }

  close(): void {
    this.#closed.abort();
    this.#client.close();
  }

  /** Takes the partitions in turn, and returns the first of the keys key-0, key-1, … that leads to that of `beside`. */
  #sharedKeyOf(id: string, beside: string): Buffer {
    const { length } = this.#producers;
    for (let number = 0; ; number += 1) {
      const key = Buffer.from(`key-${number}`);
      if (partitionForKey(key, length) !== Number(beside) % length) continue;
      this.chosenKeys.set(id, key.toString());
      return key;
    }
  }
}
