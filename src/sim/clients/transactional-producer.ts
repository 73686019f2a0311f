import { randomBelow } from "../../base/random.ts";
import { APIS } from "../../protocol/apis.ts";
import type { Infer, Message } from "../../protocol/codec/schema.ts";
import type { ErrorName } from "../../protocol/errors/kafka-error.ts";
import { buildBatch } from "../../protocol/records/batch-builder.ts";
import type { ClientWorld, TopicPartition } from "./cluster-client.ts";
import { type Call, RequestFailedError, RetryingClient } from "./retrying-client.ts";
import type { ClientTransaction, TransactionHistory } from "./transaction-history.ts";

export interface TransactionWorld extends ClientWorld {
  readonly transactions: TransactionHistory;
}

export interface TransactionalOptions {
  readonly transactionalId: string;
  /** "v2" is the protocol of `transaction.version=2` (KIP-890). The API versions select it. */
  readonly protocol: "classic" | "v2";
  /** Like transaction.timeout.ms. */
  readonly timeoutMs: number;
  /** On average, one in this many requests is duplicated or delayed. Null: none is. */
  readonly strayOneIn: number | null;
  /**
   * Whether a classic producer gets a new epoch after a request that may still arrive, which avoids
   * KAFKA-17754. Stock clients do not.
   */
  readonly fencesStrays: boolean;
  /** Whether each record has its value as its key. Default: the records share a few keys. */
  readonly hasUniqueKeys?: boolean;
}

/** The consumer on whose behalf offsets are committed. Generation -1 is a consumer without a group. */
export interface GroupMembership {
  readonly groupId: string;
  readonly generationIdOrMemberEpoch: number;
  readonly memberId: string;
  readonly groupInstanceId: string | null;
}

/** The range of versions of each API that a producer of either protocol uses. */
const VERSIONS = {
  classic: { produce: [3, 11], txnOffsetCommit: [3, 4], endTxn: [0, 4] },
  v2: { produce: [12, 13], txnOffsetCommit: [5, 5], endTxn: [5, 5] },
} as const;
/** The errors for a producer that was fenced, or whose transaction the coordinator has ended. */
const FENCING_ERRORS: readonly ErrorName[] = [
  "PRODUCER_FENCED",
  "INVALID_PRODUCER_EPOCH",
  "INVALID_PRODUCER_ID_MAPPING",
  "INVALID_TXN_STATE",
  "TRANSACTION_ABORTABLE",
];
const MEMBERSHIP_ERRORS: readonly ErrorName[] = [
  "FENCED_INSTANCE_ID",
  "UNKNOWN_MEMBER_ID",
  "ILLEGAL_GENERATION",
];
const NO_PRODUCER = { producerId: -1, producerEpoch: -1 };
/** Records have few keys, so that compaction has work to do. */
const KEY_COUNT = 20;
const BROKER_TIMEOUT_MS = 2_000;

/**
 * One instance of a transactional producer. Every method that sends a request throws
 * RequestFailedError if it fails. After a failed write the transaction must not be committed.
 */
export class TransactionalProducer {
  readonly #world: TransactionWorld;
  readonly #options: TransactionalOptions;
  readonly #client: RetryingClient;
  #producer = NO_PRODUCER;
  /** By partition: the next sequence number in the current epoch. */
  readonly #sequences = new Map<string, number>();
  /** The partitions that a classic producer has added to the current transaction. */
  readonly #added = new Set<string>();
  /** Whether an EndTxn or TxnOffsetCommit of the current epoch may still be on its way. */
  #hasStrays = false;
  /** Whether a sequence number or the state of the last transaction is unknown in this epoch. */
  #isInDoubt = true;
  /** Delivers a copy of an earlier transaction's request, which is held back until the next write. */
  #deliverHeldCopy: (() => Promise<void>) | null = null;

  constructor(world: TransactionWorld, options: TransactionalOptions) {
    this.#world = world;
    this.#options = options;
    this.#client = new RetryingClient(world, options.transactionalId);
  }

  /** Whether `init` must succeed before the next transaction. */
  get needsInit(): boolean {
    return this.#isInDoubt || (this.#hasStrays && this.#options.fencesStrays);
  }

  /**
   * Gets a new epoch, which ends the open transaction and fences other instances. The first attempt
   * after a failure presents the current epoch (KIP-360).
   */
  async init(): Promise<void> {
    const { transactionalId, timeoutMs: transactionTimeoutMs } = this.#options;
    const { transactions } = this.#world;
    const before = this.#producer;
    this.#producer = NO_PRODUCER;
    this.#isInDoubt = true;
    const { producerId, producerEpoch } = await this.#send({
      to: { kind: "transaction", key: transactionalId },
      api: APIS.initProducerId,
      version: this.#versionIn([before === NO_PRODUCER ? 0 : 3, 5]),
      body: { transactionalId, transactionTimeoutMs, ...before },
      errorOf: ({ errorCode }) => errorCode,
      expectedErrors: FENCING_ERRORS,
    });
    this.#checkFencing(
      producerId !== before.producerId || producerEpoch > before.producerEpoch,
      () => `InitProducerId did not increase epoch ${before.producerEpoch} of ${transactionalId}`,
    );
    transactions.onInitialized(producerId, producerEpoch);
    this.#startEpoch(producerId, producerEpoch);
  }

  begin(): ClientTransaction {
    this.#added.clear();
    return this.#world.transactions.begin(this.#options.transactionalId, this.#hasStrays);
  }

  /** Writes one batch with the given values. A partition takes one batch at a time. */
  async produce(partition: TopicPartition, values: readonly string[]): Promise<void> {
    const { topic, partitionIndex, key } = partition;
    if (this.#options.protocol === "classic" && !this.#added.has(key)) await this.#add(partition);
    const { transactionalId, protocol } = this.#options;
    const { topicId } = this.#world.committedMetadata().topicsByName.get(topic) ?? {};
    const partitionData = [{ index: partitionIndex, records: this.#encode(key, values) }];
    await this.#sendInTransaction({
      to: { kind: "leader", partition },
      api: APIS.produce,
      version: this.#versionIn(VERSIONS[protocol].produce),
      body: {
        transactionalId,
        acks: -1,
        timeoutMs: BROKER_TIMEOUT_MS,
        topicData: [{ name: topic, topicId, partitionData }],
      },
      errorOf: ({ responses }) => responses[0]?.partitionResponses[0]?.errorCode,
      // A delayed copy may be older than the batches that the leader remembers.
      expectedErrors: [...FENCING_ERRORS, "OUT_OF_ORDER_SEQUENCE_NUMBER"],
    });
    const deliver = this.#deliverHeldCopy;
    this.#deliverHeldCopy = null;
    await deliver?.();
  }

  /** Commits a consumer's offset as part of the transaction. */
  async commitOffset(
    member: GroupMembership,
    { topic: name, partitionIndex }: TopicPartition,
    commit: { readonly committedOffset: number; readonly committedMetadata: string },
  ): Promise<void> {
    const { transactionalId, protocol } = this.#options;
    const producer = { transactionalId, ...this.#producer };
    if (protocol === "classic") {
      await this.#sendInTransaction({
        to: { kind: "transaction", key: transactionalId },
        api: APIS.addOffsetsToTxn,
        version: this.#versionIn([0, 4]),
        body: { groupId: member.groupId, ...producer },
        errorOf: ({ errorCode }) => errorCode,
        expectedErrors: FENCING_ERRORS,
      });
    }
    await this.#sendInTransaction({
      to: { kind: "group", key: member.groupId },
      api: APIS.txnOffsetCommit,
      version: this.#versionIn(VERSIONS[protocol].txnOffsetCommit),
      body: {
        topics: [{ name, partitions: [{ partitionIndex, ...commit }] }],
        ...member,
        ...producer,
      },
      errorOf: ({ topics }) => topics[0]?.partitions[0]?.errorCode,
      expectedErrors: [...FENCING_ERRORS, ...MEMBERSHIP_ERRORS],
      onStray: () => (this.#hasStrays = true),
    });
  }

  async end(transaction: ClientTransaction, outcome: "commit" | "abort"): Promise<void> {
    const { transactionalId, protocol } = this.#options;
    const committed = outcome === "commit";
    transaction.state = committed ? "committing" : "aborting";
    const { producerId, producerEpoch } = await this.#sendInTransaction({
      to: { kind: "transaction", key: transactionalId },
      api: APIS.endTxn,
      version: this.#versionIn(VERSIONS[protocol].endTxn),
      body: { transactionalId, committed, ...this.#producer },
      errorOf: ({ errorCode }) => errorCode,
      expectedErrors: FENCING_ERRORS,
      onStray: () => (this.#hasStrays = true),
    });
    if (committed) this.#world.transactions.onCommitted(transaction);
    if (protocol === "v2") this.#startEpoch(producerId, producerEpoch);
  }

  close(): Promise<void> {
    return this.#client.close();
  }

  #startEpoch(producerId: number, producerEpoch: number): void {
    this.#producer = { producerId, producerEpoch };
    this.#sequences.clear();
    this.#hasStrays = false;
    this.#isInDoubt = false;
  }

  async #add({ topic: name, partitionIndex, key }: TopicPartition): Promise<void> {
    const { transactionalId } = this.#options;
    await this.#sendInTransaction({
      to: { kind: "transaction", key: transactionalId },
      api: APIS.addPartitionsToTxn,
      version: this.#versionIn([0, 3]),
      body: {
        transactions: [],
        v3AndBelowTransactionalId: transactionalId,
        v3AndBelowProducerId: this.#producer.producerId,
        v3AndBelowProducerEpoch: this.#producer.producerEpoch,
        v3AndBelowTopics: [{ name, partitions: [partitionIndex] }],
      },
      errorOf: ({ resultsByTopicV3AndBelow: [topic] }) =>
        topic?.resultsByPartition[0]?.partitionErrorCode,
      expectedErrors: FENCING_ERRORS,
    });
    this.#added.add(key);
  }

  #encode(partitionKey: string, values: readonly string[]): Buffer {
    const { random, clock } = this.#world;
    const baseSequence = this.#sequences.get(partitionKey) ?? 0;
    this.#sequences.set(partitionKey, baseSequence + values.length);
    return buildBatch({
      records: values.map((value) => ({
        key: Buffer.from(
          this.#options.hasUniqueKeys === true ? value : `key-${randomBelow(random, KEY_COUNT)}`,
        ),
        value: Buffer.from(value),
      })),
      timestampMs: clock.wallMs,
      isTransactional: true,
      baseSequence,
      ...this.#producer,
    });
  }

  /** Sends a request that a broker must reject if a newer instance has been initialized. */
  async #sendInTransaction<Req extends Message, Res extends Message>(
    call: Call<Req, Res>,
  ): Promise<Infer<Res>> {
    const { producerId, producerEpoch } = this.#producer;
    const minEpoch = this.#world.transactions.minEpoch(producerId);
    try {
      const response = await this.#send(call);
      this.#checkFencing(
        producerEpoch >= minEpoch,
        () =>
          `${call.api.name} of ${this.#options.transactionalId} succeeded in epoch ${producerEpoch}, after another instance got epoch ${minEpoch}`,
      );
      return response;
    } catch (error) {
      this.#isInDoubt = true;
      throw error;
    }
  }

  /** Sends a request. Sometimes a copy arrives later, and sometimes only that copy does. */
  async #send<Req extends Message, Res extends Message>(call: Call<Req, Res>): Promise<Infer<Res>> {
    const { random } = this.#world;
    const { strayOneIn } = this.#options;
    if (strayOneIn !== null && randomBelow(random, strayOneIn) === 0) {
      this.#client.sendLater(call);
      if (randomBelow(random, 3) === 0) throw new RequestFailedError(`${call.api.name} is delayed`);
    }
    // A random delay would rarely hit the few milliseconds in which the next transaction is open.
    if (strayOneIn !== null && call.onStray && randomBelow(random, strayOneIn) < 2) {
      call.onStray();
      this.#deliverHeldCopy = () => this.#client.sendStray(call);
    }
    return await this.#client.send(call);
  }

  /** A coordinator that loses the end of its log forgets epochs, so the check depends on `mayLose`. */
  #checkFencing(isValid: boolean, text: () => string): void {
    const { result, mayLose } = this.#world;
    if (!mayLose) result.check("one-producer-per-transactional-id", isValid, text);
  }

  #versionIn([min, max]: readonly [number, number]): number {
    return min + randomBelow(this.#world.random, max + 1 - min);
  }
}
