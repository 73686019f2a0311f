import { must } from "../../../../src/base/assert.ts";
import { randomBelow } from "../../../../src/base/random.ts";
import { APIS } from "../../../../src/protocol/apis.ts";
import { errorName, type ErrorName } from "../../../../src/protocol/errors/kafka-error.ts";
import { ERRORS } from "../../../../src/protocol/errors/table.ts";
import { buildBatch } from "../../../../src/protocol/records/batch-builder.ts";
import { ConnectionLostError, type SimClient } from "../../../../src/sim/clients/client.ts";
import {
  type ClientTopic,
  type ClientWorld,
  ClusterClient,
  partitionsOf,
  pick,
  type TopicPartition,
} from "../../../../src/sim/clients/cluster-client.ts";

export interface ProducerOptions {
  /** The client id. */
  readonly name: string;
  readonly acks: 0 | 1 | -1;
  readonly isIdempotent: boolean;
  readonly retries: number;
  /** Like max.in.flight.requests.per.connection. */
  readonly maxInFlight: number;
  /** Whether it sends all batches of a request again if one has failed, as kafkajs does. */
  readonly retriesWholeRequest: boolean;
  /** Whether it also sends records that are equal on purpose. */
  readonly sendsHeartbeats: boolean;
}

/** One transmission of a batch, as its producer saw it. */
export interface Attempt {
  readonly connection: SimClient;
  /** How many attempts the producer had written before this one. */
  readonly order: number;
  /** Null if no response arrived. */
  error: ErrorName | null;
  /** Whether the broker has read it: this or a later request on the connection got a response. */
  isReceived: boolean;
}

/** A batch that the application has passed to its producer. */
export interface SentBatch {
  readonly partition: TopicPartition;
  /** The key of each record, which is unique in the run unless it is `HEARTBEAT`. */
  readonly keys: readonly string[];
  readonly attempts: Attempt[];
  /** A batch that was written to a connection under acks=0 is `unconfirmed`. */
  outcome: "pending" | "acknowledged" | "given-up" | "unconfirmed";
}

export const HEARTBEAT = "heartbeat";
export const MAX_BATCH_RECORDS = 3;
const MAX_PAUSE_MS = 300;
/** The application waits while a partition has this many unfinished batches. */
const MAX_QUEUED_BATCHES = 8;

interface QueuedBatch {
  readonly sent: SentBatch;
  readonly queue: Queue;
  state: "ready" | "in-flight" | "backing-off";
  failureCount: number;
  baseSequence: number | null;
}

/** The unfinished batches of one partition, oldest first. */
interface Queue {
  readonly partition: TopicPartition;
  readonly batches: QueuedBatch[];
  producerEpoch: number;
  nextSequence: number;
  /** Whether the leader has rejected the oldest batch's sequence number, which needs a new epoch. */
  hasSequenceGap: boolean;
}

/**
 * An application with a producer that behaves like Java's, and remembers every attempt. Unlike
 * SimProducer it checks nothing, because it is meant to be configured badly.
 */
export class ProducingApplication {
  readonly options: ProducerOptions;
  /** In the order in which the application sent them. */
  readonly batches: SentBatch[] = [];
  readonly #world: ClientWorld;
  readonly #topic: string;
  readonly #client: ClusterClient;
  readonly #queues: readonly Queue[];
  /** By broker id. */
  readonly #inFlightCounts = new Map<number, number>();
  readonly #attempts = new Map<SimClient, Attempt[]>();
  #attemptCount = 0;
  #producerId = -1;

  constructor(world: ClientWorld, topic: ClientTopic, options: ProducerOptions) {
    this.options = options;
    this.#world = world;
    this.#topic = topic.name;
    this.#client = new ClusterClient(world, options.name);
    this.#queues = partitionsOf([topic]).map((partition) => {
      return { partition, batches: [], producerEpoch: 0, nextSequence: 0, hasSequenceGap: false };
    });
  }

  /** Sends until `isOver`, which must not be before the cluster has recovered. */
  async run(isOver: () => boolean): Promise<void> {
    const { random, sleep } = this.#world;
    await this.#client.refresh([this.#topic]);
    if (this.options.isIdempotent) await this.#init();
    while (!isOver()) {
      const queue = pick(random, this.#queues);
      for (let count = 1 + randomBelow(random, 3); count > 0; count -= 1) this.#add(queue);
      if (randomBelow(random, 3) > 0) await sleep(randomBelow(random, MAX_PAUSE_MS));
      else await sleep(1);
    }
    await this.#flush();
    // The audit calls a record abandoned only once its producer has gone on with later ones.
    for (const queue of this.#queues) {
      do {
        this.#add(queue);
        await this.#flush();
      } while (this.batches.at(-1)?.outcome === "given-up");
    }
    this.#client.close();
  }

  async #init(): Promise<void> {
    const body = { transactionalId: null, transactionTimeoutMs: 0 };
    while (this.#producerId < 0) {
      const connection = await this.#client.any();
      const response = await connection.request(APIS.initProducerId, 2, body);
      if (response.errorCode === 0) this.#producerId = response.producerId;
      else await this.#world.sleep(this.#world.config.retryBackoffMs);
    }
  }

  async #flush(): Promise<void> {
    const { sleep, config } = this.#world;
    do {
      this.#drain();
      await sleep(config.retryBackoffMs);
    } while (this.#queues.some(({ batches }) => batches.length > 0));
  }

  #add(queue: Queue): void {
    const { random } = this.#world;
    if (queue.batches.length < MAX_QUEUED_BATCHES) {
      const { name, sendsHeartbeats } = this.options;
      const keys = Array.from({ length: 1 + randomBelow(random, MAX_BATCH_RECORDS) }, (_, index) =>
        sendsHeartbeats && randomBelow(random, 20) === 0
          ? HEARTBEAT
          : `${name}#${this.batches.length}/${index}`,
      );
      const sent: SentBatch = {
        partition: queue.partition,
        keys,
        attempts: [],
        outcome: "pending",
      };
      this.batches.push(sent);
      queue.batches.push({ sent, queue, state: "ready", failureCount: 0, baseSequence: null });
    }
    this.#drain();
  }

  /** Sends the batches that may be sent, in requests of one batch per partition. */
  #drain(): void {
    const requests = new Map<number, QueuedBatch[]>();
    for (const queue of this.#queues) {
      const batch = this.#nextOf(queue);
      if (batch === undefined) continue;
      const leader = this.#client.leaderOf(this.#topic, queue.partition.partitionIndex);
      if (leader === null) void this.#client.refresh([this.#topic]);
      else if ((this.#inFlightCounts.get(leader.leaderId) ?? 0) < this.options.maxInFlight)
        requests.set(leader.leaderId, [...(requests.get(leader.leaderId) ?? []), batch]);
    }
    for (const [brokerId, batches] of requests) void this.#send(brokerId, batches);
    if (requests.size > 0) this.#drain();
  }

  #nextOf(queue: Queue): QueuedBatch | undefined {
    const { maxInFlight, isIdempotent } = this.options;
    const next = queue.batches.find(({ state }) => state !== "in-flight");
    if (next?.state !== "ready") return undefined;
    const mustWait = maxInFlight === 1 || (isIdempotent && next.failureCount > 0);
    if (mustWait && queue.batches.some(({ state }) => state === "in-flight")) return undefined;
    if (queue.hasSequenceGap) {
      queue.hasSequenceGap = false;
      queue.producerEpoch += 1;
      queue.nextSequence = 0;
      for (const batch of queue.batches) batch.baseSequence = null;
    }
    return next;
  }

  async #send(brokerId: number, batches: readonly QueuedBatch[]): Promise<void> {
    const count = (change: number): void =>
      void this.#inFlightCounts.set(brokerId, (this.#inFlightCounts.get(brokerId) ?? 0) + change);
    count(1);
    for (const batch of batches) batch.state = "in-flight";
    const partitionData = batches.map((batch) => ({
      index: batch.queue.partition.partitionIndex,
      records: this.#encode(batch),
    }));
    try {
      await this.#transmit(await this.#client.broker(brokerId), batches, partitionData);
    } catch (error) {
      if (!(error instanceof ConnectionLostError)) throw error;
      for (const batch of batches) this.#onFailure(batch, "NETWORK_EXCEPTION");
    }
    count(-1);
    this.#drain();
  }

  async #transmit(
    connection: SimClient,
    batches: readonly QueuedBatch[],
    partitionData: readonly { readonly index: number; readonly records: Buffer }[],
  ): Promise<void> {
    if (!connection.isOpen) throw new ConnectionLostError("closed");
    const { acks } = this.options;
    const topicData = [{ name: this.#topic, partitionData }];
    const body = { transactionalId: null, acks, timeoutMs: 400, topicData };
    const attempts = batches.map(({ sent }) => {
      const attempt: Attempt = {
        connection,
        order: this.#attemptCount++,
        error: null,
        isReceived: false,
      };
      sent.attempts.push(attempt);
      return attempt;
    });
    const unconfirmed = this.#attempts.get(connection) ?? [];
    const written = [...unconfirmed.filter(({ isReceived }) => !isReceived), ...attempts];
    this.#attempts.set(connection, written);
    if (acks === 0) {
      connection.sendOneWay(APIS.produce, 9, body);
      for (const batch of batches) finish(batch, "unconfirmed");
      void this.#probe(connection, written);
      return;
    }
    const { responses } = await this.#client.request(connection, APIS.produce, {
      version: 9,
      body,
    });
    for (const attempt of written) attempt.isReceived = true;
    const results = responses[0]?.partitionResponses ?? [];
    const failure = results.find(({ errorCode }) => errorCode !== 0);
    for (const [at, batch] of batches.entries()) {
      const { partitionIndex } = batch.queue.partition;
      const result = results.find(({ index }) => index === partitionIndex);
      const error = errorName(must(result, "the response has every partition").errorCode);
      must(attempts[at], "every batch has an attempt").error = error;
      if (error !== "NONE") this.#onFailure(batch, error);
      else if (failure === undefined || !this.options.retriesWholeRequest)
        finish(batch, "acknowledged");
      else this.#onFailure(batch, errorName(failure.errorCode));
    }
  }

  /** Sends a request behind acks=0 batches. Its response shows that the broker has read them. */
  async #probe(connection: SimClient, written: readonly Attempt[]): Promise<void> {
    const body = { clientSoftwareName: "holdfast-sim", clientSoftwareVersion: "1" };
    try {
      await this.#client.request(connection, APIS.apiVersions, { version: 3, body });
      for (const attempt of written) attempt.isReceived = true;
    } catch (error) {
      if (!(error instanceof ConnectionLostError)) throw error;
      await this.#client.refresh([this.#topic]);
    }
  }

  #onFailure(batch: QueuedBatch, error: ErrorName): void {
    const { clock, config } = this.#world;
    const { queue } = batch;
    void this.#client.refresh([this.#topic]);
    const isSequenceError = error === "OUT_OF_ORDER_SEQUENCE_NUMBER";
    if (isSequenceError && queue.batches[0] === batch) queue.hasSequenceGap = true;
    batch.failureCount += 1;
    if (batch.failureCount > this.options.retries || !(ERRORS[error][1] || isSequenceError)) {
      finish(batch, "given-up");
      return;
    }
    batch.state = "backing-off";
    clock.schedule("io", config.retryBackoffMs, () => {
      batch.state = "ready";
      this.#drain();
    });
  }

  #encode(batch: QueuedBatch): Buffer {
    const { queue, sent } = batch;
    const records = sent.keys.map((key) => ({ key: Buffer.from(key), value: Buffer.from(key) }));
    // Some clients stamp a retry again, so the audit must not rely on the timestamp.
    const timestampMs = this.#world.clock.wallMs;
    if (!this.options.isIdempotent) return buildBatch({ records, timestampMs });
    if (batch.baseSequence === null) {
      batch.baseSequence = queue.nextSequence;
      queue.nextSequence += records.length;
    }
    const { producerEpoch } = queue;
    const { baseSequence } = batch;
    const producerId = this.#producerId;
    return buildBatch({ records, timestampMs, producerId, producerEpoch, baseSequence });
  }
}

function finish(batch: QueuedBatch, outcome: SentBatch["outcome"]): void {
  batch.sent.outcome = outcome;
  batch.queue.batches.splice(batch.queue.batches.indexOf(batch), 1);
}
