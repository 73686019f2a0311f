import { type Api, APIS } from "../../../src/protocol/apis.ts";
import type { Encodable, Message } from "../../../src/protocol/codec/schema.ts";
import type { FetchResponse } from "../../../src/protocol/messages/01-fetch.ts";
import { buildBatch } from "../../../src/protocol/records/batch-builder.ts";
import type { Choices } from "./choices.ts";
import {
  type Episode,
  type Partition,
  PARTITIONS_PER_TOPIC,
  type Producer,
  TIMEOUT_MS,
} from "./episode.ts";
import { type Batch, producerState, SequenceLimits } from "./sequences.ts";

type Range = readonly [min: number, max: number];

/** The versions of each transactional API that Kafka 4.4 serves. */
export const VERSIONS = {
  InitProducerId: [0, 5],
  AddPartitionsToTxn: [0, 5],
  AddOffsetsToTxn: [0, 4],
  TxnOffsetCommit: [0, 6],
  EndTxn: [0, 5],
  Produce: [3, 13],
  WriteTxnMarkers: [1, 2],
  DescribeTransactions: [0, 0],
  ListTransactions: [0, 2],
  OffsetFetch: [1, 10],
} as const satisfies Record<string, Range>;

/** The first version of each API that belongs to the protocol of `transaction.version=2`. */
const FIRST_V2_VERSION = { Produce: 12, TxnOffsetCommit: 5, EndTxn: 5 } as const;

const OFFSETS_TOPIC = "__consumer_offsets";
/** The last epoch that a producer may use before it gets a new producer id. */
const MAX_EPOCH = 32_766;
const STATES = ["Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit"];

interface Identity {
  readonly transactionalId: string;
  readonly producerId: number;
  readonly producerEpoch: number;
}

/**
 * Sends the random requests of one episode. Most fields follow the state that the coordinator has
 * reported, so that transactions make progress, and each field is wrong now and then.
 */
export class Generator {
  readonly #episode: Episode;
  readonly #choose: Choices;
  /** The producers that mostly use the request versions of `transaction.version=2`. */
  readonly #v2Producers: ReadonlySet<Producer>;
  /** Functions that send an earlier request again, like a retry or a delay in the network. */
  readonly #history: (() => Promise<unknown>)[] = [];
  readonly #sequenceLimits: SequenceLimits;

  constructor(episode: Episode, choose: Choices) {
    this.#episode = episode;
    this.#choose = choose;
    this.#sequenceLimits = new SequenceLimits(episode.probe);
    this.#v2Producers = new Set(episode.producers.filter(() => choose.percent(50)));
  }

  /** Sends `count` random requests, then ends all transactions and reads what they have left. */
  async run(count: number): Promise<void> {
    const [first, second, stuck] = this.#episode.producers;
    await this.#leavePrepared(stuck);
    while (this.#episode.exchanges.length < count) {
      await this.#step(this.#choose.weighted([6, first], [3, second], [1, stuck]));
    }
    for (const producer of [first, second]) await this.#restart(producer);
    await this.#fetch(this.#episode.topics);
    for (const groupId of this.#episode.groups) {
      const body = { groupId, topics: null, groups: [], requireStable: true };
      await this.#episode.send(APIS.offsetFetch, 7, body);
    }
  }

  /** Raises the epoch of the busiest producer until it is about to overflow. */
  async exhaustEpoch(): Promise<void> {
    const { probe, producers } = this.#episode;
    const { transactionalId } = producers[0];
    const body = { transactionalId, transactionTimeoutMs: TIMEOUT_MS };
    const targetEpoch = MAX_EPOCH - this.#choose.between(0, 3);
    for (let epoch = -1; epoch < targetEpoch;) {
      epoch = (await probe.request(APIS.initProducerId, 0, body)).producerEpoch;
    }
  }

  #step(producer: Producer): Promise<unknown> {
    const isOngoing = producer.state === "Ongoing";
    const isClassic = !this.#v2Producers.has(producer);
    return this.#choose.weighted<() => Promise<unknown>>(
      [
        producer.state === "Unknown" ? 200 : isOngoing ? 4 : 14,
        () => this.#initProducerId(producer),
      ],
      [isClassic && !isOngoing ? 40 : 8, () => this.#addPartitions(producer)],
      [isClassic ? 12 : 2, () => this.#addOffsets(producer)],
      [22, () => this.#produce(producer)],
      [12, () => this.#txnOffsetCommit(producer)],
      [isOngoing ? 14 : 7, () => this.#endTxn(producer)],
      [4, () => this.#writeTxnMarkers(producer)],
      [10, () => this.#choose.oneOf(this.#history.slice(-this.#choose.oneOf([1, 5, 30])))()],
      [2, () => this.#describeTransactions()],
      [3, () => this.#listTransactions()],
      [7, () => this.#offsetFetch()],
      [3, () => this.#changeOffsets()],
      [2, () => this.#describeProducers()],
      [2, () => this.#fetch([this.#choose.oneOf(this.#episode.topics)])],
    )();
  }

  /**
   * Leaves a transaction in PrepareCommit or PrepareAbort for good, so that requests can meet these
   * states without a race. A marker with a high coordinator epoch makes the partition reject the
   * coordinator's own.
   */
  async #leavePrepared(producer: Producer): Promise<void> {
    await this.#restart(producer);
    const { transactionalId, producerId, producerEpoch } = producer;
    const name = this.#episode.topics[0];
    const identity = { transactionalId, producerId, producerEpoch };
    const topics = [{ name, partitionIndexes: [0] }];
    await this.#send(APIS.writeTxnMarkers, 1, {
      markers: [
        { producerId, producerEpoch, transactionResult: false, coordinatorEpoch: 99, topics },
      ],
    });
    const added = { ...identity, topics: [{ name, partitions: [0] }] };
    await this.#send(APIS.addPartitionsToTxn, 3, addPartitionsV3(added));
    producer.isStuck = true;
    const committed = this.#choose.percent(50);
    await this.#send(APIS.endTxn, this.#choose.between(4, 5), { ...identity, committed });
  }

  /** Initializes the producer like a new instance, which aborts its open transaction. */
  #restart({ transactionalId }: Producer) {
    const body = { transactionalId, transactionTimeoutMs: TIMEOUT_MS };
    return this.#episode.send(APIS.initProducerId, 4, body);
  }

  #initProducerId(producer: Producer) {
    const version = this.#version("InitProducerId", 3);
    const { transactionalId, producerId, producerEpoch } = this.#identity(producer, 50);
    const isEpochBump = version >= 3 && this.#choose.percent(75);
    return this.#send(APIS.initProducerId, version, {
      transactionalId: this.#choose.usually(
        producer.transactionalId,
        transactionalId === "" ? "" : null,
      ),
      transactionTimeoutMs: this.#choose.usually(
        TIMEOUT_MS - this.#choose.between(0, 2),
        ...[-1, 0, TIMEOUT_MS + 1, 2 ** 31 - 1],
      ),
      ...(isEpochBump && { producerId, producerEpoch }),
    });
  }

  #addPartitions(producer: Producer) {
    const version = this.#version("AddPartitionsToTxn");
    const transaction = (of: Producer) => ({
      ...this.#identity(of),
      verifyOnly: version >= 4 && this.#choose.percent(35),
      topics: byTopic(this.#choose.percent(97) ? this.#partitions(OFFSETS_TOPIC) : []),
    });
    const own = transaction(producer);
    if (version < 4) return this.#send(APIS.addPartitionsToTxn, version, addPartitionsV3(own));
    const other = transaction(this.#choose.oneOf(this.#episode.producers));
    // Kafka never responds to a request that names a transactional id twice.
    const isBatched = other.transactionalId !== own.transactionalId && this.#choose.percent(30);
    return this.#send(APIS.addPartitionsToTxn, version, {
      ...addPartitionsV3({ transactionalId: "", producerId: 0, producerEpoch: 0, topics: [] }),
      transactions: isBatched ? [own, other] : [own],
    });
  }

  #addOffsets(producer: Producer) {
    const body = { ...this.#identity(producer), groupId: this.#group(producer) };
    return this.#send(APIS.addOffsetsToTxn, this.#version("AddOffsetsToTxn"), body);
  }

  #endTxn(producer: Producer) {
    const body = { ...this.#identity(producer), committed: this.#choose.percent(60) };
    return this.#send(APIS.endTxn, this.#protocolVersion("EndTxn", producer), body);
  }

  async #produce(producer: Producer) {
    const version = this.#protocolVersion("Produce", producer);
    const identity = this.#identity(producer);
    // Only Kafka accepts a transactional batch without a producer id (docs/reference/differences.md).
    if (identity.producerId < 0) return this.#initProducerId(producer);
    const added = producer.partitions.filter(({ topic }) => topic !== OFFSETS_TOPIC).sort(byName);
    const usesAdded = added.length > 0 && this.#choose.percent(70);
    const partitions = usesAdded ? [this.#choose.oneOf(added)] : this.#partitions();
    // Without verification, a future epoch would reach the log and fence the coordinator's markers.
    const isTransactional = !isIssued(identity, producer) || this.#choose.percent(95);
    const batches: Batch[] = [];
    for (const partition of partitions) {
      const baseSequence = await this.#sequence(partition, identity);
      batches.push({ ...partition, ...identity, baseSequence });
    }
    const record = { key: null, value: Buffer.from(`request-${this.#episode.exchanges.length}`) };
    const encode = (batch: Batch) => {
      const records = Array.from({ length: this.#choose.between(1, 3) }, () => record);
      return buildBatch({ ...batch, isTransactional, timestampMs: Date.now(), records });
    };
    const body = {
      transactionalId: this.#choose.percent(97) ? identity.transactionalId : null,
      acks: this.#choose.usually(-1, 1),
      timeoutMs: TIMEOUT_MS,
      topicData: byTopic(partitions).map(({ name }) => ({
        name,
        topicId: this.#episode.topicId(name),
        partitionData: batches
          .filter(({ topic }) => topic === name)
          .map((batch) => ({ index: batch.index, records: encode(batch) })),
      })),
    };
    const send = () => this.#episode.send(APIS.produce, version, body);
    return this.#remember(() => this.#sequenceLimits.sendIfSafe(batches, send));
  }

  async #sequence(partition: Partition, { producerId, producerEpoch }: Identity): Promise<number> {
    const state = await producerState(this.#episode.probe, partition, producerId);
    // Only Kafka lets an unknown producer start above 0 (docs/reference/differences.md).
    if (state === undefined) return 0;
    const next = state.producerEpoch === producerEpoch ? state.lastSequence + 1 : 0;
    return this.#choose.usually(next, 0, next + 1, state.lastSequence + 1);
  }

  #txnOffsetCommit(producer: Producer) {
    const version = this.#protocolVersion("TxnOffsetCommit", producer);
    const groupId = this.#group(producer);
    const { memberId, groupInstanceId, generationId } = this.#episode.member;
    const isMember = this.#choose.percent(groupId === this.#episode.groups[0] ? 80 : 10);
    return this.#send(APIS.txnOffsetCommit, version, {
      ...this.#identity(producer),
      groupId,
      ...(version >= 3 &&
        isMember && {
          generationIdOrMemberEpoch: this.#choose.usually(generationId, -1, 0, generationId + 1),
          memberId: this.#choose.usually(memberId, "", "unknown-member"),
          groupInstanceId: this.#choose.weighted([5, groupInstanceId], [4, null], [1, "unknown"]),
        }),
      topics: this.#offsets(groupId),
    });
  }

  /** Changes offsets outside a transaction, which may have pending offsets for the same partitions. */
  #changeOffsets(): Promise<unknown> {
    const groupId = this.#episode.groups[1];
    const topics = this.#offsets(groupId);
    return this.#choose.weighted<() => Promise<unknown>>(
      [4, () => this.#send(APIS.offsetCommit, 8, { groupId, memberId: "", topics })],
      [1, () => this.#send(APIS.offsetDelete, 0, { groupId, topics })],
      [1, () => this.#send(APIS.deleteGroups, 2, { groupsNames: [groupId] })],
    )();
  }

  #offsetFetch() {
    const version = this.#version("OffsetFetch", 7);
    const groupId = this.#choose.oneOf(this.#episode.groups);
    const listed = this.#episode.topics.map((name) => ({
      name,
      topicId: this.#episode.topicId(name),
      partitionIndexes: [0, 1],
    }));
    const topics = version >= 2 && this.#choose.percent(40) ? null : listed;
    return this.#episode.send(APIS.offsetFetch, version, {
      ...(version >= 8
        ? { groupId: "", topics: [], groups: [{ groupId, topics }] }
        : { groupId, topics, groups: [] }),
      requireStable: version >= 7 && this.#choose.percent(75),
    });
  }

  /**
   * Sends a marker as `kafka-transactions abort` does. Its epochs are never above the coordinator's,
   * which would leave the transaction prepared.
   */
  #writeTxnMarkers(producer: Producer) {
    const isAssigned = producer.producerId >= 0 && this.#choose.percent(85);
    const producerEpoch = producer.producerEpoch - this.#choose.weighted([3, 0], [1, 1], [1, 2]);
    const partitions =
      producer.partitions.length > 0 && this.#choose.percent(60)
        ? [this.#choose.oneOf([...producer.partitions].sort(byName))]
        : this.#partitions(OFFSETS_TOPIC);
    const marker = {
      producerId: isAssigned ? producer.producerId : this.#episode.idempotentProducerId,
      producerEpoch: Math.max(0, producerEpoch),
      transactionResult: this.#choose.percent(30),
      coordinatorEpoch: this.#choose.weighted([3, 0], [1, -1]),
      transactionVersion: this.#choose.between(0, 2),
      topics: byTopic(partitions).map(({ name, partitions }) => ({
        name,
        partitionIndexes: partitions,
      })),
    };
    return this.#send(APIS.writeTxnMarkers, this.#version("WriteTxnMarkers"), {
      markers: [marker],
    });
  }

  #describeTransactions() {
    const known = this.#episode.producers.map(({ transactionalId }) => transactionalId);
    const id = () => this.#choose.oneOf([...known, "", "unknown-id"]);
    const transactionalIds = Array.from({ length: this.#choose.between(0, 3) }, id);
    return this.#episode.send(APIS.describeTransactions, 0, { transactionalIds });
  }

  #listTransactions() {
    const { name, producers } = this.#episode;
    const version = this.#version("ListTransactions");
    const some = <T>(items: readonly T[]) =>
      this.#choose.percent(50) ? [] : items.filter(() => this.#choose.percent(40));
    const patterns = [null, "", `${name}-a`, `${name}-[bc]`, ".*-b", "-a", "(", "\\w+-.*"];
    const body = {
      stateFilters: some([...STATES, "CompleteAbort", "PrepareEpochFence", "Dead", "ongoing"]),
      producerIdFilters: some([
        ...producers.map((each) => each.producerId),
        this.#episode.idempotentProducerId,
      ]),
      durationFilter:
        version >= 1 ? this.#choose.weighted([3, -1n], [1, -2n], [1, BigInt(TIMEOUT_MS)]) : -1n,
      transactionalIdPattern: version >= 2 ? this.#choose.oneOf(patterns) : null,
    };
    return this.#episode.send(APIS.listTransactions, version, body, (response) => ({
      ...response,
      transactionStates: response.transactionStates.filter(({ transactionalId }) =>
        transactionalId.startsWith(`${name}-`),
      ),
    }));
  }

  #describeProducers() {
    const topics = [{ name: this.#choose.oneOf(this.#episode.topics), partitionIndexes: [0, 1] }];
    return this.#episode.send(APIS.describeProducers, 0, { topics });
  }

  /** Reads whole topics with `read_committed`: batches, markers and aborted transactions. */
  #fetch(topics: readonly string[]) {
    const partitions = [0, 1].map((partition) => ({
      partition,
      fetchOffset: 0,
      partitionMaxBytes: 1e6,
    }));
    const body = {
      maxWaitMs: 0,
      minBytes: 0,
      isolationLevel: 1,
      topics: topics.map((topic) => ({ topic, topicId: this.#episode.topicId(topic), partitions })),
      forgottenTopicsData: [],
    };
    return this.#episode.send(APIS.fetch, 12, body, withoutLaterAborts);
  }

  /** Returns the producer's ids and epoch, of which one is wrong in `wrongPercent` of the cases. */
  #identity(producer: Producer, wrongPercent = 20): Identity {
    const { transactionalId, producerId, producerEpoch, previousProducerId } = producer;
    const right = { transactionalId, producerId, producerEpoch };
    if (!this.#choose.percent(wrongPercent)) return right;
    const other = this.#choose.oneOf(this.#episode.producers);
    const beforeOverflow = { producerId: previousProducerId, producerEpoch: MAX_EPOCH };
    const wrong = this.#choose.weighted<Partial<Identity>>(
      [8, { producerEpoch: producerEpoch - 1 }],
      [2, { producerEpoch: producerEpoch - 2 }],
      [3, { producerEpoch: Math.min(producerEpoch + 1, MAX_EPOCH + 1) }],
      [1, { producerEpoch: this.#choose.oneOf([-1, MAX_EPOCH, MAX_EPOCH + 1]) }],
      [2, { producerId: this.#episode.idempotentProducerId }],
      [1, { producerId: -1 }],
      [previousProducerId >= 0 ? 20 : 0, beforeOverflow],
      [2, { transactionalId: other.transactionalId }],
      [2, { transactionalId: this.#choose.oneOf(["", `${this.#episode.name}-unknown`]) }],
    );
    return { ...right, ...wrong };
  }

  /** Returns one to three partitions, of which some may not exist. */
  #partitions(...unusualTopics: readonly string[]): Partition[] {
    const { name, topics } = this.#episode;
    const partitions = new Map<string, Partition>();
    for (let count = this.#choose.weighted([3, 1], [2, 2], [1, 3]); count > 0; count -= 1) {
      const usual = { topic: this.#choose.oneOf(topics), index: this.#choose.between(0, 1) };
      const partition = this.#choose.usually(
        usual,
        { ...usual, index: this.#choose.oneOf([-1, PARTITIONS_PER_TOPIC]) },
        ...[`${name}-unknown`, ...unusualTopics].map((topic) => ({ ...usual, topic })),
      );
      partitions.set(`${partition.topic}-${partition.index}`, partition);
    }
    return [...partitions.values()];
  }

  #offsets(groupId: string) {
    // Only in Kafka does a rejected commit create its group (docs/reference/differences.md).
    const longMetadata = "x".repeat(groupId === this.#episode.groups[0] ? 4097 : 4096);
    return byTopic(this.#partitions()).map(({ name, partitions }) => ({
      name,
      topicId: this.#episode.topicId(name),
      partitions: partitions.map((partitionIndex) => ({
        partitionIndex,
        committedOffset: this.#episode.exchanges.length,
        committedLeaderEpoch: this.#choose.between(-1, 1),
        committedMetadata: this.#choose.usually("metadata", null, longMetadata),
      })),
    }));
  }

  /** Returns a group id, which is usually the same throughout an epoch. */
  #group({ producerEpoch }: Producer): string {
    const { groups } = this.#episode;
    return this.#choose.usually(groups[Math.abs(producerEpoch) % 2]!, ...groups, "");
  }

  /** Returns any version of an API, but more often one from `preferredMin` up. */
  #version(api: keyof typeof VERSIONS, preferredMin: number = VERSIONS[api][0]): number {
    const [min, max]: Range = VERSIONS[api];
    return this.#choose.between(this.#choose.percent(60) ? preferredMin : min, max);
  }

  /** Returns a version that usually belongs to the producer's protocol. */
  #protocolVersion(api: keyof typeof FIRST_V2_VERSION, producer: Producer): number {
    const [min, max]: Range = VERSIONS[api];
    const isV2 = this.#v2Producers.has(producer) === this.#choose.percent(90);
    const first = FIRST_V2_VERSION[api];
    return isV2 ? this.#choose.between(first, max) : this.#choose.between(min, first - 1);
  }

  #send<Req extends Message, Res extends Message>(
    api: Api<Req, Res>,
    version: number,
    body: Encodable<Req>,
  ) {
    return this.#remember(() => this.#episode.send(api, version, body));
  }

  #remember(send: () => Promise<unknown>): Promise<unknown> {
    this.#history.push(send);
    return send();
  }
}

/** Whether the coordinator has given the identity's producer id and epoch to the producer. */
function isIssued({ producerId, producerEpoch }: Identity, producer: Producer): boolean {
  return producerId === producer.producerId && producerEpoch <= producer.producerEpoch;
}

/** Removes the aborted transactions that begin after the returned records, which only Kafka lists. */
function withoutLaterAborts(response: FetchResponse): FetchResponse {
  const responses = response.responses.map((topic) => ({
    ...topic,
    partitions: topic.partitions.map((partition) => ({
      ...partition,
      abortedTransactions:
        partition.abortedTransactions?.filter(
          ({ firstOffset }) => firstOffset < partition.lastStableOffset,
        ) ?? null,
    })),
  }));
  return { ...response, responses };
}

function addPartitionsV3(transaction: Identity & { readonly topics: ReturnType<typeof byTopic> }) {
  return {
    transactions: [],
    v3AndBelowTransactionalId: transaction.transactionalId,
    v3AndBelowProducerId: transaction.producerId,
    v3AndBelowProducerEpoch: transaction.producerEpoch,
    v3AndBelowTopics: transaction.topics,
  };
}

function byTopic(partitions: readonly Partition[]): { name: string; partitions: number[] }[] {
  return [...new Set(partitions.map(({ topic }) => topic))].map((name) => ({
    name,
    partitions: partitions.filter(({ topic }) => topic === name).map(({ index }) => index),
  }));
}

function byName(a: Partition, b: Partition): number {
  return a.topic.localeCompare(b.topic) || a.index - b.index;
}
