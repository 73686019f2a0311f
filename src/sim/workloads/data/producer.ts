import { must } from "../../../base/assert.ts";
import type { Uuid } from "../../../base/ids.ts";
import { type Random, randomBelow } from "../../../base/random.ts";
import { APIS } from "../../../protocol/apis.ts";
import { errorName, type ErrorName } from "../../../protocol/errors/kafka-error.ts";
import type { ProduceResponse } from "../../../protocol/messages/00-produce.ts";
import { buildBatch } from "../../../protocol/records/batch-builder.ts";
import type { Outcome, Send } from "../../../lab/checker/operation.ts";
import { ConnectionLostError, type SimClient } from "../../clients/client.ts";
import { type ClientWorld, ClusterClient, RETRY_BACKOFF_MS } from "./cluster-client.ts";
import type { DataHistory } from "./history.ts";
import { keyOf, type PlannedProducer, type PlannedTopic } from "./plan.ts";

export interface ProducerWorld extends ClientWorld {
  readonly history: DataHistory;
  readonly topics: readonly PlannedTopic[];
  readonly isOver: () => boolean;
  /** Something that no producer may ever be told. */
  readonly report: (detail: string) => void;
  readonly onAck: (ack: Ack) => void;
}

/** A broker has said that a batch is there. */
export interface Ack {
  readonly brokerId: number;
  readonly topicId: Uuid;
  readonly partitionIndex: number;
  /** After the batch. */
  readonly endOffset: number;
  readonly acks: -1 | 1;
  /** So long ago it may have been given: the answer waits for all partitions of its request, and for all requests before it. */
  readonly maxAgeMs: number;
}

type AckSource = Pick<Ack, "brokerId" | "maxAgeMs">;

/** As max.in.flight.requests.per.connection; a log knows as many of a producer's last batches again. */
const MAX_IN_FLIGHT = 5;
/** As delivery.timeout.ms, which is 120 s in Java. */
const DELIVERY_TIMEOUT_MS = 30_000;
/** Topics go by their ids, so that nothing comes into one that was made anew. */
const VERSION = 13;
const MAX_RECORDS = 4;
const MAX_FILLER_BYTES = 200;
const NO_PRODUCER = { producerId: -1, producerEpoch: -1 };

/** After these a producer tries again, and asks who leads. */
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
/** What its sequence numbers say is not what the log knows. */
const OUT_OF_SEQUENCE: ReadonlySet<ErrorName> = new Set<ErrorName>([
  "OUT_OF_ORDER_SEQUENCE_NUMBER",
  "UNKNOWN_PRODUCER_ID",
  "INVALID_PRODUCER_EPOCH",
]);

interface Batch {
  readonly values: readonly string[];
  readonly fillerBytes: number;
  readonly startedMs: number;
  /** Encoded when it is first sent, as its sequence number is given then. */
  bytes: Buffer | null;
  /** The place among the batches that were given one. */
  number: number;
  /** Whether a broker may have it. */
  isInDoubt: boolean;
  isSettled: boolean;
}

/** In one request. */
interface Sent {
  readonly lane: Lane;
  readonly batch: Batch;
  readonly bytes: Buffer;
}

/** The producer's side of one partition. */
interface Lane {
  readonly topic: string;
  readonly partitionIndex: number;
  readonly key: string;
  /** To be sent, in order. */
  waiting: Batch[];
  /** On their way. */
  flying: Batch[];
  producerEpoch: number;
  nextSequence: number;
  encodedCount: number;
  /** Not before. */
  retryAtMs: number;
}

/**
 * A producer as Kafka's clients have it: batches wait by partition, go to whoever leads it, several at a time, and are
 * sent again, in their order if it is idempotent, until they are acked or too old.
 */
export class DataProducer {
  readonly #world: ProducerWorld;
  readonly #options: PlannedProducer;
  readonly #client: ClusterClient;
  readonly #lanes: readonly Lane[];
  readonly #inFlight = new Map<number, number>();
  readonly #names: readonly string[];
  #producer = NO_PRODUCER;
  #madeCount = 0;
  #isPumpDue = false;

  constructor(world: ProducerWorld, options: PlannedProducer) {
    this.#world = world;
    this.#options = options;
    this.#client = new ClusterClient(world, options.name);
    this.#names = world.topics.map(({ name }) => name);
    this.#lanes = world.topics.flatMap((topic) =>
      Array.from({ length: topic.partitionCount }, (_, partitionIndex) => ({
        topic: topic.name,
        partitionIndex,
        key: keyOf(topic, partitionIndex),
        waiting: [],
        flying: [],
        producerEpoch: 0,
        nextSequence: 0,
        encodedCount: 0,
        retryAtMs: 0,
      })),
    );
  }

  /** Makes batches until the run is over; resolves when all of them are settled. */
  async run(): Promise<void> {
    const { random, sleep, isOver } = this.#world;
    await this.#client.refresh(this.#names);
    if (this.#options.isIdempotent) await this.#findProducerId();
    const intervalMs = 1_000 / this.#options.batchesPerSecond;
    while (!isOver()) {
      this.#make();
      this.#pump();
      await sleep(2 * intervalMs * fraction(random) + 0.001);
    }
    while (this.#lanes.some(({ waiting, flying }) => waiting.length + flying.length > 0)) {
      await sleep(RETRY_BACKOFF_MS);
      this.#pump();
    }
    this.#client.close();
  }

  /** Its topics are gone: nobody will say what has become of the rest. */
  abandon(): void {
    for (const lane of this.#lanes) {
      for (const batch of [...lane.flying, ...lane.waiting]) this.#drop(lane, batch);
    }
  }

  get #nowMs(): number {
    return this.#world.clock.nowMs;
  }

  async #findProducerId(): Promise<void> {
    for (;;) {
      try {
        const body = { transactionalId: null, transactionTimeoutMs: 60_000 };
        const client = await this.#client.any();
        const answer = await this.#client.request(client, APIS.initProducerId, {
          version: 4,
          body,
        });
        if (answer.errorCode === 0) {
          this.#producer = answer;
          for (const lane of this.#lanes) lane.producerEpoch = answer.producerEpoch;
          return;
        }
      } catch (error) {
        if (!(error instanceof ConnectionLostError)) throw error;
      }
      await this.#world.sleep(RETRY_BACKOFF_MS);
    }
  }

  #make(): void {
    const { random } = this.#world;
    const lane = this.#lanes[randomBelow(random, this.#lanes.length)];
    const values: string[] = [];
    for (let left = randomBelow(random, MAX_RECORDS); left >= 0; left -= 1) {
      this.#madeCount += 1;
      values.push(`${this.#options.name}:${this.#madeCount}`);
    }
    const fillerBytes = randomBelow(random, MAX_FILLER_BYTES);
    lane?.waiting.push({
      values,
      fillerBytes,
      startedMs: this.#nowMs,
      bytes: null,
      number: 0,
      isInDoubt: false,
      isSettled: false,
    });
  }

  /** Sends what can be sent. */
  #pump(): void {
    const byLeader = new Map<number, Lane[]>();
    let isLost = false;
    for (const lane of this.#lanes) {
      this.#expire(lane);
      if (!this.#isSendable(lane)) continue;
      const leader = this.#client.leaderOf(lane.topic, lane.partitionIndex);
      if (leader === null) isLost = true;
      else byLeader.set(leader.leaderId, [...(byLeader.get(leader.leaderId) ?? []), lane]);
    }
    if (isLost) this.#refresh();
    for (const [brokerId, lanes] of byLeader) {
      if ((this.#inFlight.get(brokerId) ?? 0) < MAX_IN_FLIGHT) void this.#send(brokerId, lanes);
    }
  }

  #pumpLater(ms: number): void {
    if (this.#isPumpDue) return;
    this.#isPumpDue = true;
    this.#world.clock.schedule("io", ms, () => {
      this.#isPumpDue = false;
      this.#pump();
    });
  }

  #refresh(): void {
    void this.#client.refresh(this.#names).then(() => this.#pumpLater(RETRY_BACKOFF_MS));
  }

  /**
   * What is sent again goes alone, so that it keeps its place. One that hangs at a broker holds back those that would
   * push it out of what the next leader knows again.
   */
  #isSendable({ waiting: [first], flying: [oldest], encodedCount, retryAtMs }: Lane): boolean {
    if (first === undefined || retryAtMs > this.#nowMs) return false;
    if (!this.#options.isIdempotent || oldest === undefined) return true;
    return !first.isInDoubt && encodedCount - oldest.number < MAX_IN_FLIGHT;
  }

  async #send(brokerId: number, lanes: readonly Lane[]): Promise<void> {
    const taken = lanes.map((lane) => {
      const batch = must(lane.waiting.shift(), "what is sendable has a batch");
      lane.flying.push(batch);
      batch.bytes ??= this.#encode(lane, batch);
      return { lane, batch, bytes: batch.bytes };
    });
    this.#inFlight.set(brokerId, (this.#inFlight.get(brokerId) ?? 0) + 1);
    try {
      const client = await this.#client.broker(brokerId);
      // Some may have been given up while there was no connection.
      const sent = taken.filter(({ batch }) => !batch.isSettled);
      if (sent.length > 0) await this.#produce(client, brokerId, sent);
    } catch (error) {
      if (!(error instanceof ConnectionLostError)) throw error;
      for (const { lane, batch } of taken) this.#again(lane, batch);
      this.#refresh();
    }
    this.#inFlight.set(brokerId, (this.#inFlight.get(brokerId) ?? 1) - 1);
    this.#pump();
  }

  async #produce(client: SimClient, brokerId: number, sent: readonly Sent[]): Promise<void> {
    for (const { batch } of sent) batch.isInDoubt = true;
    const body = {
      acks: this.#options.acks,
      timeoutMs: 4_000,
      topicData: topicsOf(sent, (topic) => this.#client.topic(topic)?.topicId),
    };
    if (this.#options.acks === 0) {
      client.tell(APIS.produce, client.version(APIS.produce, VERSION), body);
      for (const { lane, batch } of sent) this.#settle(lane, batch, "info");
      return;
    }
    const sentMs = this.#nowMs;
    const isAlone = sent.length === 1 && this.#inFlight.get(brokerId) === 1;
    const answer = await this.#client.request(client, APIS.produce, { version: VERSION, body });
    const from = { brokerId, maxAgeMs: isAlone ? 0 : this.#nowMs - sentMs };
    for (const { lane, batch } of sent) this.#onAnswer(from, lane, batch, answer);
  }

  #encode(lane: Lane, batch: Batch): Buffer {
    const { values, fillerBytes } = batch;
    const filler = ".".repeat(fillerBytes);
    const baseSequence = lane.nextSequence;
    lane.nextSequence += values.length;
    batch.number = lane.encodedCount;
    lane.encodedCount += 1;
    const { producerId } = this.#producer;
    const { producerEpoch } = lane;
    return buildBatch({
      records: values.map((value) => ({ key: null, value: Buffer.from(`${value} ${filler}`) })),
      timestampMs: this.#world.clock.wallMs,
      compression: this.#options.compression ?? "none",
      ...(this.#options.isIdempotent && { producerId, producerEpoch, baseSequence }),
    });
  }

  #onAnswer(from: AckSource, lane: Lane, batch: Batch, { responses }: ProduceResponse): void {
    const topicId = this.#client.topic(lane.topic)?.topicId;
    const partition = responses
      .find((topic) => topic.topicId === topicId)
      ?.partitionResponses.find(({ index }) => index === lane.partitionIndex);
    if (partition === undefined) {
      this.#world.report(`${lane.key} is missing in the answer to a Produce`);
      return;
    }
    const error = errorName(partition.errorCode);
    if (error === "NONE") {
      this.#onAck(from, lane, partition.baseOffset + batch.values.length);
      this.#settle(lane, batch, this.#options.acks === -1 ? "ok" : "info", partition.baseOffset);
    } else if (RETRIABLE.has(error)) {
      this.#again(lane, batch);
      const { topic, partitionIndex } = lane;
      const isHint = this.#client.learn(topic, partitionIndex, partition.currentLeader);
      if (!isHint) this.#refresh();
    } else if (OUT_OF_SEQUENCE.has(error) && !batch.isSettled) {
      // Behind one that is sent again; else the log knows less than was acked.
      const isBehind = [...lane.flying, ...lane.waiting].some(
        (other) => other !== batch && other.startedMs < batch.startedMs,
      );
      if (isBehind) this.#again(lane, batch);
      else this.#giveUp(lane, textOf(lane, batch, partition));
    } else if (!batch.isSettled) {
      this.#world.report(textOf(lane, batch, partition));
      this.#settle(lane, batch, "info");
    }
  }

  #onAck(from: AckSource, { topic, partitionIndex }: Lane, endOffset: number): void {
    const { acks } = this.#options;
    const { topicId } = this.#client.topic(topic) ?? {};
    if (acks === 0 || topicId === undefined) return;
    this.#world.onAck({ topicId, partitionIndex, endOffset, acks, ...from });
  }

  /** Back to its place, to be sent after a while. */
  #again(lane: Lane, batch: Batch): void {
    if (batch.isSettled) return;
    lane.flying = lane.flying.filter((other) => other !== batch);
    const place = lane.waiting.findIndex(({ startedMs }) => startedMs > batch.startedMs);
    lane.waiting.splice(place < 0 ? lane.waiting.length : place, 0, batch);
    lane.retryAtMs = this.#nowMs + RETRY_BACKOFF_MS;
    this.#pumpLater(RETRY_BACKOFF_MS);
  }

  /** What is too old is given up, and nobody knows what has become of it if it was ever sent. */
  #expire(lane: Lane): void {
    const oldest = lane.flying[0] ?? lane.waiting[0];
    if (oldest === undefined || this.#nowMs - oldest.startedMs < DELIVERY_TIMEOUT_MS) return;
    // Also one that was never sent: its sequence numbers would be missing.
    if (this.#options.isIdempotent && oldest.bytes !== null) this.#giveUp(lane, null);
    else this.#drop(lane, oldest);
  }

  #drop(lane: Lane, batch: Batch): void {
    this.#settle(lane, batch, batch.isInDoubt ? "info" : "fail");
  }

  /** Of an idempotent producer: a gap in the sequence numbers ends the epoch (as Java has it since KIP-360). */
  #giveUp(lane: Lane, problem: string | null): void {
    if (problem !== null) this.#world.report(problem);
    for (const batch of [...lane.flying, ...lane.waiting]) {
      if (batch.isInDoubt) this.#settle(lane, batch, "info");
    }
    lane.producerEpoch += 1;
    lane.nextSequence = 0;
    for (const batch of lane.waiting) batch.bytes = null;
  }

  #settle(lane: Lane, batch: Batch, outcome: Outcome, baseOffset = -1): void {
    if (batch.isSettled) return;
    batch.isSettled = true;
    lane.flying = lane.flying.filter((other) => other !== batch);
    lane.waiting = lane.waiting.filter((other) => other !== batch);
    const { history } = this.#world;
    const { name: producer, acks, isIdempotent } = this.#options;
    const endedMs = this.#nowMs;
    const steps = batch.values.map((value, index): Send => {
      if (baseOffset < 0) return { kind: "send", key: lane.key, value };
      return { kind: "send", key: lane.key, value, offset: baseOffset + index };
    });
    history.add({
      kind: "send",
      process: producer,
      outcome,
      startedMs: batch.startedMs,
      endedMs,
      steps,
      idempotent: isIdempotent,
    });
    if (baseOffset < 0 || acks === 0) return;
    history.onAcked(
      batch.values.map((value, index) => {
        const offset = baseOffset + index;
        return { key: lane.key, value, offset, acks, producer, ackedMs: endedMs };
      }),
    );
  }
}

function textOf(
  lane: Lane,
  { values }: Batch,
  { errorCode, errorMessage }: { readonly errorCode: number; readonly errorMessage: string | null },
): string {
  const { key, producerEpoch } = lane;
  const batch = `${values.length} records from ${values[0]} on, in epoch ${producerEpoch}`;
  return `${key}: ${errorName(errorCode)} for ${batch}: ${errorMessage ?? ""}`;
}

function topicsOf(sent: readonly Sent[], idOf: (topic: string) => KnownId) {
  return [...new Set(sent.map(({ lane }) => lane.topic))].map((name) => ({
    name,
    topicId: idOf(name),
    partitionData: sent
      .filter(({ lane }) => lane.topic === name)
      .map(({ lane, bytes }) => ({ index: lane.partitionIndex, records: bytes })),
  }));
}

type KnownId = NonNullable<ReturnType<ClusterClient["topic"]>>["topicId"] | undefined;

function fraction(random: Random): number {
  return random.uint32() / 2 ** 32;
}
