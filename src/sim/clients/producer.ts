import { must } from "../../base/assert.ts";
import type { Uuid } from "../../base/ids.ts";
import type { CompressionType } from "../../base/offload.ts";
import { type Random, randomBelow } from "../../base/random.ts";
import { APIS } from "../../protocol/apis.ts";
import { errorName, type ErrorName } from "../../protocol/errors/kafka-error.ts";
import type { ProduceResponse } from "../../protocol/messages/00-produce.ts";
import { stampMaxTimestamp } from "../../protocol/records/batch.ts";
import { buildBatch, type NewRecord } from "../../protocol/records/batch-builder.ts";
import type { Outcome, Send } from "../checker/operation.ts";
import { ConnectionLostError, type SimClient } from "./client.ts";
import {
  checkErrorCode,
  type ClientTopic,
  type ClientWorld,
  ClusterClient,
  partitionsOf,
  pick,
  type TopicPartition,
} from "./cluster-client.ts";
import { identify } from "./recorder.ts";

export interface ProducerWorld extends ClientWorld {
  readonly topics: readonly ClientTopic[];
  readonly isOver: () => boolean;
  /** Called for every acknowledged batch, in the event that delivers the response. */
  readonly onAck?: (ack: Ack) => void;
}

export interface ProducerOptions {
  /** The client id, the process name in the history, and the prefix of all record values. */
  readonly name: string;
  readonly acks: -1 | 0 | 1;
  readonly isIdempotent: boolean;
  /** Average rate at which batches are created. Each batch is one operation in the history. */
  readonly batchesPerSecond: number;
  /** Like compression.type; "random" picks a codec for each batch. Default: none. */
  readonly compression?: CompressionType | "random";
  /** Default: 4. */
  readonly maxBatchRecords?: number;
  /** Upper bound of the padding in a record's value. Default: 200. */
  readonly maxFillerBytes?: number;
  /** Whether records get random keys, headers, timestamps and padding. Default: false. */
  readonly variesRecords?: boolean;
  /** The number of distinct keys. Some keyed records are tombstones. Default: 0, for no keys. */
  readonly keyCount?: number;
  /** Whether batch headers claim a max timestamp that is too low, as kafka-go's can. Default: false. */
  readonly understatesMaxTimestamp?: boolean;
  /** Most batches get a timestamp that is up to this much in the past. Default: 0. */
  readonly maxBackdateMs?: number;
  /** The producer finishes after it has created this many records. Default: no limit. */
  readonly maxRecords?: number;
  /** No new batch is created while this many are unfinished. Default: no limit. */
  readonly maxPendingBatches?: number;
  /**
   * What happens to a batch after a retriable error or a lost connection.
   * - "until-timeout" (default): it is retried for 30 s, one batch at a time, as Kafka's clients do.
   * - "forever": retries are pipelined, and continue under a new epoch if the broker lost the producer state.
   * - "never": it is dropped, so a record is written at most once and only its ack says that it is stored.
   */
  readonly retries?: "until-timeout" | "forever" | "never";
  /**
   * Whether the producer refreshes its metadata often and ignores leader epochs, so that a lagging
   * broker can send it back to a deposed leader. Default: false.
   */
  readonly returnsToOldLeaders?: boolean;
  /** If above 0, the first request never arrives, and the producer notices after this long. */
  readonly losesFirstRequestAfterMs?: number;
}

/** A broker's acknowledgement of one batch. */
export interface Ack {
  readonly brokerId: number;
  readonly topicId: Uuid;
  readonly partitionIndex: number;
  /** The offset after the batch's last record. */
  readonly endOffset: number;
  readonly acks: -1 | 1;
  /**
   * Upper bound on how long ago the broker decided to acknowledge. A response waits for all
   * partitions of its request and for earlier requests.
   */
  readonly maxAgeMs: number;
}

type PartitionResponse = ProduceResponse["responses"][number]["partitionResponses"][number];

type AckSource = Pick<Ack, "brokerId" | "maxAgeMs">;

/**
 * Like max.in.flight.requests.per.connection. A broker deduplicates the same number of a producer's
 * latest batches.
 */
const MAX_IN_FLIGHT = 5;
/** Like delivery.timeout.ms, whose default in Java is 120 s. */
const DELIVERY_TIMEOUT_MS = 30_000;
/**
 * The first Produce version that names topics by id, so that records cannot reach a recreated
 * topic.
 */
const VERSION = 13;
const MIN_VERSION = 3;
/** zstd needs Produce version 7 (KIP-110). */
const MIN_ZSTD_VERSION = 7;
const MAX_BROKER_TIMEOUT_MS = 4_000;
const RANDOM_CODECS: readonly CompressionType[] = [
  "none",
  "none",
  "none",
  "gzip",
  "snappy",
  "lz4",
  "zstd",
];
const NO_PRODUCER = { producerId: -1, producerEpoch: -1 };

/** Errors after which the producer refreshes the leader and retries. */
const RETRIABLE: ReadonlySet<ErrorName> = new Set<ErrorName>([
  "NOT_LEADER_OR_FOLLOWER",
  "LEADER_NOT_AVAILABLE",
  "FENCED_LEADER_EPOCH",
  "KAFKA_STORAGE_ERROR",
  "UNKNOWN_TOPIC_OR_PARTITION",
  "UNKNOWN_TOPIC_ID",
  "REQUEST_TIMED_OUT",
  "NOT_ENOUGH_REPLICAS",
  "NOT_ENOUGH_REPLICAS_AFTER_APPEND",
]);
/**
 * Errors which mean that the producer's sequence or epoch does not match the broker's producer
 * state.
 */
const OUT_OF_SEQUENCE: ReadonlySet<ErrorName> = new Set<ErrorName>([
  "OUT_OF_ORDER_SEQUENCE_NUMBER",
  "UNKNOWN_PRODUCER_ID",
  "INVALID_PRODUCER_EPOCH",
]);

interface Batch {
  readonly records: readonly NewRecord[];
  readonly compression: CompressionType;
  readonly startedMs: number;
  /** The timestamp of records that have none of their own; set when the batch is encoded. */
  timestampMs: number;
  /** The encoded batch. Null until the first send, which assigns the sequence number. */
  bytes: Buffer | null;
  /** The batch's index among the partition's encoded batches. */
  number: number;
  /** Whether the batch was sent at least once, so that a broker may have stored it. */
  isInDoubt: boolean;
  isSettled: boolean;
}

/** One batch in a Produce request. */
interface Sent {
  readonly queue: PartitionQueue;
  readonly batch: Batch;
  readonly bytes: Buffer;
}

/** The producer's queue and sequence state for one partition. */
interface PartitionQueue extends TopicPartition {
  /** Batches to send, in order. */
  waiting: Batch[];
  /** Batches that were sent and await a response. */
  inFlight: Batch[];
  producerEpoch: number;
  nextSequence: number;
  encodedCount: number;
  /** The time before which nothing is sent, because of the retry backoff. */
  retryAtMs: number;
}

/**
 * A producer modelled on Kafka's clients. It queues batches per partition, pipelines them to the
 * leader, and retries them until they are acknowledged or expire. An idempotent producer retries in
 * order.
 */
export class SimProducer {
  /** Starts as in the options; a workload may change it while the producer runs. */
  batchesPerSecond: number;
  /** Records that were sent to a broker at least once. */
  sentCount = 0;
  readonly #world: ProducerWorld;
  readonly #options: Required<ProducerOptions>;
  readonly #client: ClusterClient;
  readonly #queues: readonly PartitionQueue[];
  readonly #requestsInFlight = new Map<number, number>();
  readonly #names: readonly string[];
  #producer = NO_PRODUCER;
  #createdCount = 0;
  #isSendScheduled = false;

  constructor(world: ProducerWorld, options: ProducerOptions) {
    this.#world = world;
    this.#options = {
      compression: "none",
      maxBatchRecords: 4,
      maxFillerBytes: 200,
      variesRecords: false,
      keyCount: 0,
      understatesMaxTimestamp: false,
      maxBackdateMs: 0,
      maxRecords: Infinity,
      maxPendingBatches: Infinity,
      retries: "until-timeout",
      returnsToOldLeaders: false,
      losesFirstRequestAfterMs: 0,
      ...options,
    };
    this.batchesPerSecond = options.batchesPerSecond;
    this.#client = new ClusterClient(world, options.name, {
      checksLeaderEpochs: !this.#options.returnsToOldLeaders,
    });
    this.#names = world.topics.map(({ name }) => name);
    this.#queues = partitionsOf(world.topics).map((partition) => ({
      ...partition,
      waiting: [],
      inFlight: [],
      producerEpoch: 0,
      nextSequence: 0,
      encodedCount: 0,
      retryAtMs: 0,
    }));
  }

  /** Creates batches until the workload ends, and resolves when every batch has an outcome. */
  async run(): Promise<void> {
    const { random, sleep, isOver } = this.#world;
    const { isIdempotent, maxRecords, maxPendingBatches, returnsToOldLeaders } = this.#options;
    await this.#client.refresh(this.#names);
    if (isIdempotent) await this.#findProducerId();
    while (!isOver() && this.#createdCount < maxRecords) {
      if (this.#pendingCount < maxPendingBatches) this.#createBatch();
      if (returnsToOldLeaders && randomBelow(random, 3) === 0) this.#refresh();
      this.#sendReady();
      await sleep(2 * (1_000 / this.batchesPerSecond) * fraction(random) + 0.001);
    }
    while (this.#pendingCount > 0) {
      await sleep(this.#backoffMs);
      this.#sendReady();
    }
    this.#client.close();
  }

  /**
   * Drops all unfinished batches. Call it when the producer's topics were deleted, since no
   * acknowledgement will come.
   */
  abandon(): void {
    for (const queue of this.#queues) {
      for (const batch of [...queue.inFlight, ...queue.waiting]) this.#drop(queue, batch);
    }
  }

  get #nowMs(): number {
    return this.#world.clock.nowMs;
  }

  get #backoffMs(): number {
    return this.#world.config.retryBackoffMs;
  }

  get #pendingCount(): number {
    return this.#queues.reduce(
      (sum, { waiting, inFlight }) => sum + waiting.length + inFlight.length,
      0,
    );
  }

  async #findProducerId(): Promise<void> {
    for (;;) {
      try {
        const body = { transactionalId: null, transactionTimeoutMs: 60_000 };
        const client = await this.#client.any();
        const response = await this.#client.request(client, APIS.initProducerId, {
          version: 4,
          body,
        });
        checkErrorCode(this.#world, APIS.initProducerId, response.errorCode);
        if (response.errorCode === 0) {
          this.#producer = {
            producerId: response.producerId,
            producerEpoch: response.producerEpoch,
          };
          for (const queue of this.#queues) queue.producerEpoch = response.producerEpoch;
          return;
        }
      } catch (error) {
        if (!(error instanceof ConnectionLostError)) throw error;
      }
      await this.#world.sleep(this.#backoffMs);
    }
  }

  #createBatch(): void {
    const { random } = this.#world;
    const { maxBatchRecords, maxFillerBytes, maxRecords, compression } = this.#options;
    const queue = pick(random, this.#queues);
    const count = Math.min(
      1 + randomBelow(random, maxBatchRecords),
      maxRecords - this.#createdCount,
    );
    const fillerBytes = randomBelow(random, maxFillerBytes);
    queue.waiting.push({
      records: Array.from({ length: count }, () => this.#makeRecord(fillerBytes)),
      compression: compression === "random" ? pick(random, RANDOM_CODECS) : compression,
      startedMs: this.#nowMs,
      timestampMs: 0,
      bytes: null,
      number: 0,
      isInDoubt: false,
      isSettled: false,
    });
  }

  #nextTimestampMs(): number {
    const { random, clock } = this.#world;
    const { maxBackdateMs } = this.#options;
    if (maxBackdateMs === 0 || randomBelow(random, 8) === 0) return clock.wallMs;
    return clock.wallMs - maxBackdateMs + randomBelow(random, maxBackdateMs / 4);
  }

  #makeRecord(fillerBytes: number): NewRecord {
    const { random, clock } = this.#world;
    const { name, variesRecords, keyCount } = this.#options;
    this.#createdCount += 1;
    const filler = Buffer.alloc(fillerBytes, variesRecords ? random.bytes(97) : ".");
    const value = Buffer.concat([Buffer.from(`${name}:${this.#createdCount} `), filler]);
    if (keyCount > 0) {
      // Some keys are rare, so that their latest record is often in an old segment.
      const key = Buffer.from(`key-${randomBelow(random, 1 + randomBelow(random, keyCount))}`);
      return { key, value: randomBelow(random, 6) === 0 ? null : value };
    }
    if (!variesRecords) return { key: null, value };
    return {
      key: randomBelow(random, 4) === 0 ? null : random.bytes(randomBelow(random, 10)),
      value,
      headers: randomBelow(random, 5) === 0 ? [{ key: "h", value: random.bytes(3) }] : [],
      timestamp: clock.wallMs - randomBelow(random, 1000),
    };
  }

  /** Sends the next batch of every partition that is ready, with one request per leader. */
  #sendReady(): void {
    const byLeader = new Map<number, PartitionQueue[]>();
    let isLeaderUnknown = false;
    for (const queue of this.#queues) {
      this.#expire(queue);
      if (!this.#isSendable(queue)) continue;
      const leader = this.#client.leaderOf(queue.topic, queue.partitionIndex);
      if (leader === null) isLeaderUnknown = true;
      else byLeader.set(leader.leaderId, [...(byLeader.get(leader.leaderId) ?? []), queue]);
    }
    if (isLeaderUnknown) this.#refresh();
    for (const [brokerId, queues] of byLeader) {
      if ((this.#requestsInFlight.get(brokerId) ?? 0) < MAX_IN_FLIGHT)
        void this.#send(brokerId, queues);
    }
  }

  #sendReadyLater(ms: number): void {
    if (this.#isSendScheduled) return;
    this.#isSendScheduled = true;
    this.#world.clock.schedule("io", ms, () => {
      this.#isSendScheduled = false;
      this.#sendReady();
    });
  }

  #refresh(): void {
    void this.#client.refresh(this.#names).then(() => this.#sendReadyLater(this.#backoffMs));
  }

  /**
   * Whether the partition's next batch may be sent. An idempotent producer sends a retry alone to
   * keep the order, unless `retries` is "forever". It also stays within MAX_IN_FLIGHT batches of
   * the oldest one in flight, so that a new leader can still deduplicate that one.
   */
  #isSendable({ waiting: [first], inFlight, encodedCount, retryAtMs }: PartitionQueue): boolean {
    if (first === undefined || retryAtMs > this.#nowMs) return false;
    const [oldest] = inFlight;
    if (!this.#options.isIdempotent || oldest === undefined) return true;
    if (!first.isInDoubt) return encodedCount - oldest.number < MAX_IN_FLIGHT;
    return (
      this.#options.retries === "forever" && inFlight.every(({ number }) => number < first.number)
    );
  }

  async #send(brokerId: number, queues: readonly PartitionQueue[]): Promise<void> {
    const taken = queues.map((queue) => {
      const batch = must(queue.waiting.shift(), "a sendable partition must have a waiting batch");
      queue.inFlight.push(batch);
      batch.bytes ??= this.#encode(queue, batch);
      return { queue, batch, bytes: batch.bytes };
    });
    this.#requestsInFlight.set(brokerId, (this.#requestsInFlight.get(brokerId) ?? 0) + 1);
    try {
      const client = await this.#client.broker(brokerId);
      // Some batches may have expired while the connection was being opened.
      const sent = taken.filter(({ batch }) => !batch.isSettled);
      if (sent.length > 0) await this.#produce(client, brokerId, sent);
    } catch (error) {
      if (!(error instanceof ConnectionLostError)) throw error;
      for (const { queue, batch } of taken) this.#retry(queue, batch);
      this.#refresh();
    }
    this.#requestsInFlight.set(brokerId, (this.#requestsInFlight.get(brokerId) ?? 1) - 1);
    this.#sendReady();
  }

  async #produce(client: SimClient, brokerId: number, sent: readonly Sent[]): Promise<void> {
    const { losesFirstRequestAfterMs } = this.#options;
    const isLost = this.sentCount === 0 && losesFirstRequestAfterMs > 0;
    for (const { batch } of sent) {
      if (!batch.isInDoubt) this.sentCount += batch.records.length;
      batch.isInDoubt = true;
    }
    if (isLost) {
      await this.#world.sleep(losesFirstRequestAfterMs);
      throw new ConnectionLostError("the request timed out");
    }
    const version = this.#versionFor(sent);
    const body = {
      acks: this.#options.acks,
      timeoutMs: Math.min(MAX_BROKER_TIMEOUT_MS, this.#world.config.requestTimeoutMs),
      topicData: topicsOf(sent, (topic) => this.#client.topic(topic)?.topicId),
    };
    if (this.#options.acks === 0) {
      client.sendOneWay(APIS.produce, client.version(APIS.produce, version), body);
      for (const { queue, batch } of sent) this.#settle(queue, batch, "info");
      return;
    }
    const sentMs = this.#nowMs;
    const isAlone = sent.length === 1 && this.#requestsInFlight.get(brokerId) === 1;
    const response = await this.#client.request(client, APIS.produce, { version, body });
    const from = { brokerId, maxAgeMs: isAlone ? 0 : this.#nowMs - sentMs };
    for (const { queue, batch } of sent) this.#onResponse(from, queue, batch, response);
  }

  #versionFor(sent: readonly Sent[]): number {
    const { config, random } = this.#world;
    if (!config.variesRequests) return VERSION;
    const min = sent.some(({ batch }) => batch.compression === "zstd")
      ? MIN_ZSTD_VERSION
      : MIN_VERSION;
    return min + randomBelow(random, VERSION + 1 - min);
  }

  #encode(queue: PartitionQueue, batch: Batch): Buffer {
    const { records, compression } = batch;
    const baseSequence = queue.nextSequence;
    queue.nextSequence += records.length;
    batch.number = queue.encodedCount;
    batch.timestampMs = this.#nextTimestampMs();
    queue.encodedCount += 1;
    const { producerId } = this.#producer;
    const { producerEpoch } = queue;
    const bytes = buildBatch({
      records,
      timestampMs: batch.timestampMs,
      compression,
      ...(this.#options.isIdempotent && { producerId, producerEpoch, baseSequence }),
    });
    if (this.#options.understatesMaxTimestamp)
      stampMaxTimestamp(bytes, 0, batch.timestampMs - 3_600_000);
    return bytes;
  }

  #onResponse(
    from: AckSource,
    queue: PartitionQueue,
    batch: Batch,
    { responses }: ProduceResponse,
  ): void {
    const topicId = this.#client.topic(queue.topic)?.topicId;
    const partition = responses
      .find((topic) => topic.topicId === topicId || topic.name === queue.topic)
      ?.partitionResponses.find(({ index }) => index === queue.partitionIndex);
    if (partition === undefined) {
      this.#world.result.report(
        "sequences-contiguous",
        `${queue.key} is missing from the Produce response`,
      );
      return;
    }
    const { errorCode, baseOffset } = partition;
    if (errorCode !== 0) {
      checkErrorCode(this.#world, APIS.produce, errorCode);
      this.#onError(queue, batch, partition);
      return;
    }
    this.#onAck(from, queue, baseOffset + batch.records.length);
    // With several brokers, a leader failover may lose a record that was acknowledged with acks=1.
    const isCertain =
      this.#options.acks === -1 || this.#world.committedMetadata().brokers.size === 1;
    this.#settle(queue, batch, isCertain ? "ok" : "info", { baseOffset, brokerId: from.brokerId });
  }

  #onError(queue: PartitionQueue, batch: Batch, partition: PartitionResponse): void {
    const { result, mayLose } = this.#world;
    const error = errorName(partition.errorCode);
    if (this.#options.retries === "never") {
      this.#drop(queue, batch);
      this.#refresh();
    } else if (RETRIABLE.has(error)) {
      this.#retry(queue, batch);
      const { topic, partitionIndex } = queue;
      const isHint = this.#client.applyLeaderHint(topic, partitionIndex, partition.currentLeader);
      if (!isHint) this.#refresh();
    } else if (OUT_OF_SEQUENCE.has(error) && !batch.isSettled) {
      // The error is expected behind an earlier batch that is being retried. Otherwise the broker
      // has lost acknowledged batches.
      if (
        [...queue.inFlight, ...queue.waiting].some((other) => other.startedMs < batch.startedMs)
      ) {
        this.#retry(queue, batch);
        return;
      }
      if (!mayLose) result.report("sequences-contiguous", describeError(queue, batch, partition));
      this.#bumpEpoch(queue);
    } else if (!batch.isSettled) {
      result.report("sequences-contiguous", describeError(queue, batch, partition));
      this.#settle(queue, batch, "info");
    }
  }

  #onAck(from: AckSource, { topic, partitionIndex }: PartitionQueue, endOffset: number): void {
    const { acks } = this.#options;
    const { topicId } = this.#client.topic(topic) ?? {};
    if (acks === 0 || topicId === undefined) return;
    this.#world.onAck?.({ topicId, partitionIndex, endOffset, acks, ...from });
  }

  /** Requeues a batch in its original order, to be sent after the retry backoff. */
  #retry(queue: PartitionQueue, batch: Batch): void {
    if (this.#options.retries === "never") this.#drop(queue, batch);
    if (batch.isSettled) return;
    queue.inFlight = queue.inFlight.filter((other) => other !== batch);
    const index = queue.waiting.findIndex(({ startedMs }) => startedMs > batch.startedMs);
    queue.waiting.splice(index < 0 ? queue.waiting.length : index, 0, batch);
    queue.retryAtMs = this.#nowMs + this.#backoffMs;
    this.#sendReadyLater(this.#backoffMs);
  }

  /**
   * Expires the partition's oldest batch after the delivery timeout. Its outcome is unknown if it
   * was ever sent.
   */
  #expire(queue: PartitionQueue): void {
    if (this.#options.retries === "forever") return;
    const oldest = queue.inFlight[0] ?? queue.waiting[0];
    if (oldest === undefined || this.#nowMs - oldest.startedMs < DELIVERY_TIMEOUT_MS) return;
    // An encoded batch has used sequence numbers, so dropping it leaves a gap even if it was never
    // sent.
    if (this.#options.isIdempotent && oldest.bytes !== null) this.#bumpEpoch(queue);
    else this.#drop(queue, oldest);
  }

  #drop(queue: PartitionQueue, batch: Batch): void {
    this.#settle(queue, batch, batch.isInDoubt ? "info" : "fail");
  }

  /**
   * Bumps the producer epoch and resets the sequence after a gap, as the Java client does
   * (KIP-360). Batches in doubt get an unknown outcome.
   */
  #bumpEpoch(queue: PartitionQueue): void {
    const inDoubt = [...queue.inFlight, ...queue.waiting].filter(({ isInDoubt }) => isInDoubt);
    for (const batch of inDoubt) this.#settle(queue, batch, "info");
    if (this.#options.retries === "forever") {
      // The same records are sent again in new batches, which the history knows as second attempts.
      queue.waiting.push(
        ...inDoubt.map((batch) => ({ ...batch, records: recordsOf(batch), isSettled: false })),
      );
      queue.waiting.sort((a, b) => a.startedMs - b.startedMs);
    }
    queue.producerEpoch += 1;
    queue.nextSequence = 0;
    for (const batch of queue.waiting) batch.bytes = null;
  }

  #settle(
    queue: PartitionQueue,
    batch: Batch,
    outcome: Outcome,
    ack?: { readonly baseOffset: number; readonly brokerId: number },
  ): void {
    if (batch.isSettled) return;
    batch.isSettled = true;
    queue.inFlight = queue.inFlight.filter((other) => other !== batch);
    queue.waiting = queue.waiting.filter((other) => other !== batch);
    const { history } = this.#world;
    const { name: producer, acks, isIdempotent } = this.#options;
    const { key } = queue;
    const endedMs = this.#nowMs;
    const steps = recordsOf(batch).map((record, index): Send => ({
      kind: "send",
      key,
      ...identify(record),
      ...(ack !== undefined && { offset: ack.baseOffset + index }),
    }));
    history.add({
      kind: "send",
      process: producer,
      outcome,
      startedMs: batch.startedMs,
      endedMs,
      steps,
      idempotent: isIdempotent,
      ...(isIdempotent && { producer: this.#producer }),
    });
    if (ack === undefined || acks === 0) return;
    const { baseOffset, brokerId } = ack;
    history.onAcked(
      steps.map(({ value }, index) => {
        const offset = baseOffset + index;
        const valueBytes = batch.records[index]?.value?.length ?? 0;
        return { key, value, offset, acks, producer, ackedMs: endedMs, brokerId, valueBytes };
      }),
    );
  }
}

/** Returns the batch's records as a consumer must receive them. */
function recordsOf({ records, timestampMs }: Batch): Required<NewRecord>[] {
  return records.map((record) => ({ headers: [], timestamp: timestampMs, ...record }));
}

function describeError(
  queue: PartitionQueue,
  batch: Batch,
  { errorCode, errorMessage }: PartitionResponse,
): string {
  const values = recordsOf(batch).map((record) => identify(record).value);
  const what = `${values.length} records starting with ${values[0]}, in producer epoch ${queue.producerEpoch}`;
  return `${queue.key}: ${errorName(errorCode)} for ${what}: ${errorMessage ?? ""}`;
}

function topicsOf(sent: readonly Sent[], idOf: (topic: string) => Uuid | undefined) {
  return [...new Set(sent.map(({ queue }) => queue.topic))].map((name) => ({
    name,
    topicId: idOf(name),
    partitionData: sent
      .filter(({ queue }) => queue.topic === name)
      .map(({ queue, bytes }) => ({ index: queue.partitionIndex, records: bytes })),
  }));
}

function fraction(random: Random): number {
  return random.uint32() / 2 ** 32;
}
