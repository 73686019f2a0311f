import { must } from "../../../../src/base/assert.ts";
import { randomBelow } from "../../../../src/base/random.ts";
import { APIS } from "../../../../src/protocol/apis.ts";
import type { ErrorName } from "../../../../src/protocol/errors/kafka-error.ts";
import {
  EARLIEST_TIMESTAMP,
  LATEST_TIMESTAMP,
} from "../../../../src/protocol/messages/02-list-offsets.ts";
import {
  consumerProtocolAssignment,
  consumerProtocolSubscription,
} from "../../../../src/protocol/messages/internal/consumer-protocol.ts";
import {
  BATCH_OVERHEAD,
  batchNextOffset,
  batchSizeBytes,
  completeBatchesBytes,
  isControl,
} from "../../../../src/protocol/records/batch.ts";
import { encodeValue } from "../../../../src/server/coordinator/versioned-record.ts";
import { AbortedFilter } from "../../../../src/sim/clients/aborted-filter.ts";
import {
  type ClientTopic,
  type ClientWorld,
  partitionsOf,
  type TopicPartition,
} from "../../../../src/sim/clients/cluster-client.ts";
import { RetryingClient, unlessFailed } from "../../../../src/sim/clients/retrying-client.ts";
import { TransactionHistory } from "../../../../src/sim/clients/transaction-history.ts";
import { TransactionalProducer } from "../../../../src/sim/clients/transactional-producer.ts";
import { decodeRecords } from "../data/committed-log.ts";
import { MAX_BATCH_RECORDS } from "./producer.ts";

export interface ConsumerOptions {
  /** The client id and the group id. */
  readonly name: string;
  readonly topic: ClientTopic;
  /** Whether it joins its group. Otherwise it assigns the partitions itself. */
  readonly isMember: boolean;
  readonly isReadCommitted: boolean;
  readonly autoOffsetReset: "earliest" | "latest";
  readonly commitsBeforeProcessing: boolean;
  /** Whether it sometimes commits, and continues from, an offset that it has not reached. */
  readonly commitsAhead: boolean;
  /** Whether it commits its offsets in transactions, of which it aborts some. */
  readonly commitsInTransaction: boolean;
  /** Whether it stops during the faults, so that a fault can undo its last commit. */
  readonly stopsEarly: boolean;
}

/** Everything that the instances of an application have seen of one partition. */
export interface Consumption {
  readonly partition: TopicPartition;
  readonly received: { readonly offset: number; readonly key: string }[];
  /** Whether a Fetch response had a batch, even one that the application does not see. */
  hasFetchedBatch: boolean;
  /** The fetch offsets of the Fetch requests that got no response. */
  readonly unansweredFetches: number[];
  /** The last offset commit that was acknowledged. */
  lastCommit: { readonly offset: number; readonly sentMs: number } | null;
}

/** The part of an application that does something with the records. */
export interface RecordHandler {
  /** Whether the consumer is to poll the partition now. */
  wants(partition: TopicPartition): boolean;
  handle(key: string): void;
  onCrash(): void;
}

const FETCH_BYTES = 400;
/** The max number of offsets in one Fetch response. */
export const MAX_FETCHED_OFFSETS = Math.floor(FETCH_BYTES / BATCH_OVERHEAD) * MAX_BATCH_RECORDS;
const MAX_POLL_PAUSE_MS = 150;
const MAX_PROCESSING_MS = 150;
const MAX_DOWNTIME_MS = 500;
/** Longer than a run, so that a member needs no heartbeats. */
const SESSION_TIMEOUT_MS = 300_000;
const NO_MEMBER = { memberId: "", generationId: -1 };
const MEMBERSHIP_ERRORS: readonly ErrorName[] = [
  "UNKNOWN_MEMBER_ID",
  "ILLEGAL_GENERATION",
  "FENCED_INSTANCE_ID",
  "REBALANCE_IN_PROGRESS",
  "GROUP_ID_NOT_FOUND",
];

/** An application that is the only consumer of its group, and is restarted after a crash. */
export class ConsumingApplication {
  readonly options: ConsumerOptions;
  readonly consumptions: readonly Consumption[];
  readonly #world: ClientWorld;
  readonly #handler: RecordHandler | undefined;
  readonly #client: RetryingClient;
  readonly #producer: TransactionalProducer;
  readonly #positions = new Map<Consumption, number>();
  #member = NO_MEMBER;
  #hasCrashed = false;

  constructor(world: ClientWorld, options: ConsumerOptions, handler?: RecordHandler) {
    this.#handler = handler;
    this.options = options;
    this.#world = world;
    this.#client = new RetryingClient(world, options.name);
    this.#producer = new TransactionalProducer(
      { ...world, transactions: new TransactionHistory() },
      {
        transactionalId: options.name,
        protocol: "v2",
        timeoutMs: 5_000,
        strayOneIn: null,
        fencesStrays: true,
      },
    );
    this.consumptions = partitionsOf([options.topic]).map((partition) => {
      const empty = { received: [], hasFetchedBatch: false, unansweredFetches: [] };
      return { partition, lastCommit: null, ...empty };
    });
  }

  /** Makes the application forget its positions, and the records that it has not processed yet. */
  crash(): void {
    this.#hasCrashed = true;
    this.#handler?.onCrash();
  }

  /** Consumes until `isOver`. Unless it stops early, it then reads to the end and commits. */
  async run(isOver: () => boolean): Promise<void> {
    const { random, sleep } = this.#world;
    // Let records accumulate, so that auto.offset.reset matters.
    await sleep(randomBelow(random, MAX_DOWNTIME_MS));
    while (!isOver()) {
      for (const consumption of this.consumptions) {
        if (this.#handler?.wants(consumption.partition) !== false)
          await unlessFailed(this.#poll(consumption));
      }
      await sleep(randomBelow(random, MAX_POLL_PAUSE_MS));
    }
    for (const consumption of this.options.stopsEarly ? [] : this.consumptions) {
      while ((await unlessFailed(this.#poll(consumption, true))) !== "caught-up") await sleep(10);
    }
    await Promise.all([this.#client.close(), this.#producer.close()]);
  }

  /** Returns the offset from which a new instance would resume, or -1. */
  async committedOffset({ topic, partitionIndex }: TopicPartition): Promise<number> {
    const groupId = this.options.name;
    const { topics } = await this.#client.send({
      to: { kind: "group", key: groupId },
      api: APIS.offsetFetch,
      version: 5,
      body: { groupId, topics: [{ name: topic, partitionIndexes: [partitionIndex] }], groups: [] },
      errorOf: ({ errorCode }) => errorCode,
      expectedErrors: [],
    });
    return Number(must(topics[0]?.partitions[0], "the response has the partition").committedOffset);
  }

  /** Fetches, processes and commits once. `isLast` makes it commit even if it has not advanced. */
  async #poll(consumption: Consumption, isLast = false): Promise<"caught-up" | "behind"> {
    const { commitsBeforeProcessing } = this.options;
    const position = await this.#positionOf(consumption);
    const fetched = await this.#fetch(consumption, position);
    if (fetched === null) return "behind";
    const ahead = isLast ? 0 : this.#drawOffsetsAhead();
    const nextOffset = Math.min(fetched.nextOffset + ahead, fetched.highWatermark);
    if (nextOffset <= position && !isLast) return "behind";
    this.#positions.set(consumption, Math.max(position, nextOffset));
    if (commitsBeforeProcessing) await unlessFailed(this.#commit(consumption, true));
    await this.#process(fetched.records);
    if (this.#hasCrashed) return "behind";
    if (!commitsBeforeProcessing || isLast) await this.#commit(consumption, !isLast);
    return nextOffset <= position ? "caught-up" : "behind";
  }

  #drawOffsetsAhead(): number {
    const { random } = this.#world;
    const isAhead = this.options.commitsAhead && randomBelow(random, 10) === 0;
    return isAhead ? 1 + randomBelow(random, 3) : 0;
  }

  async #process(records: Consumption["received"]): Promise<void> {
    const { random, sleep } = this.#world;
    await sleep(randomBelow(random, MAX_PROCESSING_MS));
    const count = this.#hasCrashed ? randomBelow(random, records.length + 1) : records.length;
    for (const { key } of records.slice(0, count)) this.#handler?.handle(key);
  }

  /** Returns the position, after restarting and joining the group if necessary. */
  async #positionOf(consumption: Consumption): Promise<number> {
    const { random, sleep } = this.#world;
    if (this.#hasCrashed) {
      this.#hasCrashed = false;
      this.#member = NO_MEMBER;
      this.#positions.clear();
      await sleep(randomBelow(random, MAX_DOWNTIME_MS));
    }
    if (this.options.isMember && this.#member === NO_MEMBER) await this.#join();
    const known =
      this.#positions.get(consumption) ?? (await this.committedOffset(consumption.partition));
    const position = known >= 0 ? known : await this.#resetOffset(consumption.partition);
    this.#positions.set(consumption, position);
    return position;
  }

  /** Joins as a static member, which replaces the previous instance without waiting for it. */
  async #join(): Promise<void> {
    const { name: groupId, topic } = this.options;
    const common = {
      to: { kind: "group", key: groupId },
      errorOf: ({ errorCode }: { readonly errorCode: number }) => errorCode,
      expectedErrors: MEMBERSHIP_ERRORS,
    } as const;
    const group = { groupId, groupInstanceId: groupId, protocolType: "consumer" };
    const subscription = { topics: [topic.name], userData: null };
    const metadata = encodeValue(0, consumerProtocolSubscription, subscription);
    const timeouts = { sessionTimeoutMs: SESSION_TIMEOUT_MS, rebalanceTimeoutMs: 500 };
    const { memberId, generationId } = await this.#client.send({
      api: APIS.joinGroup,
      version: 7,
      body: { memberId: "", protocols: [{ name: "range", metadata }], ...group, ...timeouts },
      ...common,
    });
    const partitions = this.consumptions.map(({ partition }) => partition.partitionIndex);
    const assignedPartitions = [{ topic: topic.name, partitions }];
    const assignment = encodeValue(0, consumerProtocolAssignment, { assignedPartitions });
    const assignments = [{ memberId, assignment }];
    await this.#client.send({
      api: APIS.syncGroup,
      version: 5,
      body: { memberId, generationId, protocolName: "range", assignments, ...group },
      ...common,
    });
    this.#member = { memberId, generationId };
  }

  async #resetOffset(partition: TopicPartition): Promise<number> {
    const { topic: name, partitionIndex } = partition;
    const { autoOffsetReset, isReadCommitted } = this.options;
    const timestamp = autoOffsetReset === "latest" ? LATEST_TIMESTAMP : EARLIEST_TIMESTAMP;
    const { topics } = await this.#client.send({
      to: { kind: "leader", partition },
      api: APIS.listOffsets,
      version: 7,
      body: {
        replicaId: -1,
        isolationLevel: Number(isReadCommitted),
        topics: [{ name, partitions: [{ partitionIndex, timestamp }] }],
      },
      errorOf: (response) => response.topics[0]?.partitions[0]?.errorCode,
      expectedErrors: [],
    });
    return must(topics[0]?.partitions[0], "the response has the partition").offset;
  }

  /** Returns null if the request fails. Like kafkajs, it does not detect a truncation (KIP-320). */
  async #fetch(consumption: Consumption, fetchOffset: number) {
    const { partition, received, unansweredFetches } = consumption;
    const wanted = { partition: partition.partitionIndex, fetchOffset };
    const outcome = await this.#client.attempt({
      to: { kind: "leader", partition },
      api: APIS.fetch,
      version: 12,
      body: {
        maxWaitMs: 0,
        minBytes: 0,
        isolationLevel: Number(this.options.isReadCommitted),
        topics: [
          { topic: partition.topic, partitions: [{ partitionMaxBytes: FETCH_BYTES, ...wanted }] },
        ],
        forgottenTopicsData: [],
      },
      errorOf: ({ errorCode, responses }) => errorCode || responses[0]?.partitions[0]?.errorCode,
      expectedErrors: ["OFFSET_OUT_OF_RANGE"],
      onStray: () => unansweredFetches.push(fetchOffset),
    });
    if (outcome?.error === "OFFSET_OUT_OF_RANGE") this.#positions.set(consumption, -1);
    if (outcome?.error !== "NONE") return null;
    const found = must(outcome.response.responses[0]?.partitions[0], "it has the partition");
    const aborted = new AbortedFilter(found.abortedTransactions ?? []);
    const { records, nextOffset } = visibleRecordsOf(found.records, aborted, fetchOffset);
    received.push(...records);
    consumption.hasFetchedBatch ||= nextOffset > fetchOffset;
    return { records, nextOffset, highWatermark: found.highWatermark };
  }

  async #commit(consumption: Consumption, mayAbort: boolean): Promise<void> {
    const { name: groupId, isMember, commitsInTransaction } = this.options;
    const { clock, random } = this.#world;
    const offset = must(this.#positions.get(consumption), "the partition has a position");
    const member = this.#member;
    const membership = {
      groupId,
      memberId: member.memberId,
      generationIdOrMemberEpoch: member.generationId,
      groupInstanceId: isMember ? groupId : null,
    };
    const commit = { committedOffset: offset, committedMetadata: "" };
    const sentMs = clock.nowMs;
    const isAborted = commitsInTransaction && mayAbort && randomBelow(random, 4) === 0;
    // After a failure the member joins again, in case the coordinator has forgotten it.
    this.#member = NO_MEMBER;
    if (commitsInTransaction) {
      if (this.#producer.needsInit) await this.#producer.init();
      const transaction = this.#producer.begin();
      await this.#producer.commitOffset(membership, consumption.partition, commit);
      await this.#producer.end(transaction, isAborted ? "abort" : "commit");
    } else {
      const { topic: name, partitionIndex } = consumption.partition;
      await this.#client.send({
        to: { kind: "group", key: groupId },
        api: APIS.offsetCommit,
        version: 8,
        body: { topics: [{ name, partitions: [{ partitionIndex, ...commit }] }], ...membership },
        errorOf: ({ topics }) => topics[0]?.partitions[0]?.errorCode,
        expectedErrors: MEMBERSHIP_ERRORS,
      });
    }
    this.#member = member;
    if (!isAborted) consumption.lastCommit = { offset, sentMs };
  }
}

/** Returns the records of a Fetch response that a consumer passes to its application. */
function visibleRecordsOf(fetched: Buffer | null, aborted: AbortedFilter, fetchOffset: number) {
  const bytes = fetched ?? Buffer.alloc(0);
  const records: Consumption["received"] = [];
  let nextOffset = fetchOffset;
  for (let at = 0; at < completeBatchesBytes(bytes); at += batchSizeBytes(bytes, at)) {
    nextOffset = batchNextOffset(bytes, at);
    if (aborted.skips(bytes, at) || isControl(bytes, at)) continue;
    for (const { offset, key } of decodeRecords(bytes.subarray(at, at + batchSizeBytes(bytes, at))))
      if (offset >= fetchOffset) records.push({ offset, key: key ?? "" });
  }
  return { records, nextOffset };
}
