import type { Clock } from "../../../base/clock.ts";
import type { Logger } from "../../../base/logger.ts";
import { RateLimitedLogger } from "../../../base/rate-limited-logger.ts";
import { CLOSE_CONNECTION, NO_RESPONSE } from "../../../intercept/call.ts";
import { APIS } from "../../../protocol/apis.ts";
import { errorCode, type ErrorName, KafkaError } from "../../../protocol/errors/kafka-error.ts";
import type { ProduceRequest } from "../../../protocol/messages/00-produce.ts";
import {
  BATCH_OVERHEAD,
  batchCompression,
  batchExactProducerId,
  batchProducerEpoch,
  isSingleBatch,
  isTransactional,
  validateClientBatch,
} from "../../../protocol/records/batch.ts";
import { RecordValidationError } from "../../../protocol/records/validate-records.ts";
import type { ClientBatches } from "../../../replica/client-batches.ts";
import {
  AckGroup,
  type PendingAck,
  type RequiredAcks,
} from "../../../replica/partition/delayed.ts";
import type { HostedTopic } from "../../../replica/hosted-topic.ts";
import type { ReplicaManager } from "../../../replica/manager.ts";
import type { LeaderPartition } from "../../../replica/partition/leader-partition.ts";
import { toKafkaError } from "../../../replica/partition/errors.ts";
import type { TrafficCounters } from "../../../replica/partition/traffic-counters.ts";
import type { LogAppendResult } from "../../../storage/log/log.ts";
import { handlerFor, type RequestContext, type TypedApiHandler } from "../api-handler.ts";
import { isInternalTopic } from "../../../protocol/topic-names.ts";
import type { TransactionalWrite } from "../../transaction/contract.ts";
import type { TransactionVerifier } from "../../transaction/verifier.ts";
import { LeaderHints, type LeaderLookup } from "./leader-hints.ts";
import type { Access } from "../../security/acl/access.ts";

// Produce, versions 3-13 (advertised from version 0; see ApiVersions and KAFKA-18659).
//
// Each partition succeeds or fails on its own. Every batch is appended, or queued for appending in
// arrival order, before the handler first awaits.
//
// The request's buffer is reused as soon as the handler completes. So the handler never completes,
// even on timeout, until every batch has been appended or rejected.
//
// A transaction's first batch for a partition waits until the transaction coordinator has confirmed
// that the partition is part of the transaction (KIP-890).
//
// - v5: log start offset
// - v7: zstd
// - v8: error messages and per-record errors (KIP-467)
// - v9: flexible encoding
// - v10: current leader hints (KIP-951)
// - v11: TRANSACTION_ABORTABLE
// - v12: a transactional batch adds its partition to the transaction (`transaction.version=2`)
// - v13: topic ids

type TopicRequest = ProduceRequest["topicData"][number];
type PartitionRequest = TopicRequest["partitionData"][number];

interface PartitionResponse {
  readonly index: number;
  errorCode: number;
  baseOffset: number;
  logAppendTimeMs: number;
  logStartOffset: number;
  recordErrors: { readonly batchIndex: number; readonly batchIndexErrorMessage: string }[];
  errorMessage: string | null;
  currentLeader?: { leaderId: number; leaderEpoch: number };
}

type TopicResponse = Pick<TopicRequest, "name" | "topicId"> & {
  readonly partitionResponses: PartitionResponse[];
};

interface AwaitedAck {
  readonly response: PartitionResponse;
  readonly traffic: TrafficCounters;
  readonly ack: PendingAck;
}

/** The only client id that Kafka lets write to internal topics. */
const ADMIN_CLIENT_ID = "__admin_client";

const FIRST_VERSION_WITH_ZSTD = 7;
const FIRST_VERSION_WITH_LEADERS = 10;
const FIRST_VERSION_WITH_ABORTABLE = 11;
const FIRST_VERSION_THAT_ADDS_PARTITIONS = 12;
const FIRST_VERSION_WITH_TOPIC_IDS = 13;

/** Max invalid records listed in one response. A compressed batch of a few bytes may have many. */
const MAX_LISTED_RECORDS = 10_000;

const NOT_LEADER = errorCode("NOT_LEADER_OR_FOLLOWER");

/** The rejections of a well-framed batch for which Kafka also returns the log start offset. */
const ERRORS_WITH_LOG_START: ReadonlySet<ErrorName> = new Set([
  "INVALID_RECORD",
  "INVALID_TIMESTAMP",
  "INVALID_PRODUCER_EPOCH",
  "INVALID_TXN_STATE",
  "OUT_OF_ORDER_SEQUENCE_NUMBER",
]);

/** The errors of a verification that may succeed later, and that not all clients would retry. */
const COORDINATOR_ERRORS: ReadonlySet<ErrorName> = new Set([
  "NETWORK_EXCEPTION",
  "COORDINATOR_LOAD_IN_PROGRESS",
  "COORDINATOR_NOT_AVAILABLE",
  "NOT_COORDINATOR",
]);

export interface ProduceDependencies {
  readonly replicas: ReplicaManager;
  readonly clientBatches: ClientBatches;
  readonly verifier: Pick<TransactionVerifier, "appendVerified">;
  readonly leaderOf: LeaderLookup;
  readonly clock: Clock;
  readonly logger: Logger;
  /**
   * Whether ADMIN_CLIENT_ID may write to internal topics, where one malformed record keeps every later
   * coordinator from loading the partition. Default: false.
   */
  readonly trustsAdminClientId?: boolean;
  /** Receives the response that an acks=0 request does not get. It is final when the handler completes. */
  readonly onResponseWithheld?: ((context: RequestContext, response: object) => void) | undefined;
}

/** Creates the Produce handler. */
export function produceHandler(
  dependencies: ProduceDependencies,
): TypedApiHandler<typeof APIS.produce.request, typeof APIS.produce.response> {
  const rights = { inHandler: "Write on each topic, and on the transactional id of a transaction" };
  const logger = new RateLimitedLogger(dependencies);
  return handlerFor(APIS.produce, rights, (request, context) => {
    const append = new ProduceAppend(dependencies, logger, request, context);
    const responses = request.topicData
      .filter(({ partitionData }) => partitionData.length > 0)
      .map((topic) => append.topic(topic));
    if (request.acks === 0) dependencies.onResponseWithheld?.(context, { responses });
    return append.whenAppended(() =>
      request.acks === 0
        ? append.finishWithoutResponse()
        : append.finish(request.timeoutMs, () => ({
            responses,
            nodeEndpoints:
              append.hasError && context.apiVersion >= FIRST_VERSION_WITH_LEADERS
                ? addLeaderHints(responses, dependencies, context)
                : [],
          })),
    );
  });
}

/**
 * Adds the current leader to each partition that failed with NOT_LEADER_OR_FOLLOWER, and returns
 * those leaders' endpoints (KIP-951).
 */
function addLeaderHints(
  responses: readonly TopicResponse[],
  { replicas, leaderOf }: ProduceDependencies,
  { listenerName }: RequestContext,
): LeaderHints["nodeEndpoints"] {
  const hints = new LeaderHints(leaderOf, { nodeId: replicas.nodeId, listenerName });
  for (const { name, topicId, partitionResponses } of responses) {
    for (const response of partitionResponses) {
      if (response.errorCode !== NOT_LEADER) continue;
      const topic = replicas.topicName(topicId) ?? name;
      hints.fillIn(response, { topic, partitionIndex: response.index });
    }
  }
  return hints.nodeEndpoints;
}

/** The state of one Produce request: its appends and the acknowledgements it waits for. */
class ProduceAppend {
  readonly #replicas: ReplicaManager;
  readonly #prepare: ClientBatches["prepare"];
  readonly #verifier: ProduceDependencies["verifier"];
  readonly #logger: RateLimitedLogger;
  readonly #request: ProduceRequest;
  readonly #context: RequestContext;
  readonly #isTransactionDenied: boolean;
  readonly #mayWriteInternalTopics: boolean;
  /**
   * Appends that wait for their own batch, or an earlier one, to be verified or validated.
   * These promises never reject: a failure goes into the partition's response.
   */
  readonly #appending: Promise<void>[] = [];
  readonly #partitions = new Set<LeaderPartition>();
  readonly #acks = new AckGroup();
  readonly #awaited: AwaitedAck[] = [];
  #hasError = false;
  #listedRecordCount = 0;

  constructor(
    dependencies: Omit<ProduceDependencies, "leaderOf">,
    logger: RateLimitedLogger,
    request: ProduceRequest,
    context: RequestContext,
  ) {
    this.#replicas = dependencies.replicas;
    const work = { decompressedBytes: 0 };
    this.#prepare = (batch, config) => dependencies.clientBatches.prepare(batch, config, work);
    this.#verifier = dependencies.verifier;
    this.#logger = logger;
    this.#request = request;
    this.#context = context;
    this.#isTransactionDenied = isTransactionDenied(request, context.access);
    this.#mayWriteInternalTopics =
      dependencies.trustsAdminClientId === true && context.clientId === ADMIN_CLIENT_ID;
  }

  /** Whether any partition has failed so far. */
  get hasError(): boolean {
    return this.#hasError;
  }

  topic(request: TopicRequest): TopicResponse {
    const isById = this.#context.apiVersion >= FIRST_VERSION_WITH_TOPIC_IDS;
    const topic = isById
      ? this.#replicas.topicById(request.topicId)
      : this.#replicas.topicByName(request.name);
    const denial = this.#denial(isById ? topic?.name : request.name);
    const partitionResponses = request.partitionData.map((partition) =>
      this.#partition(topic, partition, isById, denial),
    );
    return { name: request.name, topicId: request.topicId, partitionResponses };
  }

  /**
   * Calls `next` once every batch has been appended or rejected; synchronously if none is pending.
   */
  whenAppended<T>(next: () => T | Promise<T>): T | Promise<T> {
    return this.#appending.length === 0 ? next() : Promise.all(this.#appending).then(next);
  }

  /**
   * Completes an acks=1 or acks=all request: builds the response when every partition is
   * acknowledged, or when the batches are written and the timeout has expired.
   */
  finish<T>(timeoutMs: number, response: () => T): T | Promise<T> {
    if (this.#awaited.length === 0) return response();
    return this.#replicas.waitForAcks(this.#acks, timeoutMs).then(() => {
      this.#failUnacknowledged();
      return response();
    });
  }

  /**
   * Completes an acks=0 request. The client gets no response; an error closes the connection.
   *
   * The request stays in flight until its batches are written. Otherwise a fast producer and a slow
   * disk would exhaust memory.
   */
  finishWithoutResponse():
    | typeof NO_RESPONSE
    | typeof CLOSE_CONNECTION
    | Promise<typeof NO_RESPONSE | typeof CLOSE_CONNECTION> {
    if (this.#hasError) return CLOSE_CONNECTION;
    if (this.#awaited.length === 0) return NO_RESPONSE;
    return this.#acks.waitForever().then(() => {
      this.#failUnacknowledged();
      return this.#hasError ? CLOSE_CONNECTION : NO_RESPONSE;
    });
  }

  /** Returns the authorization error for a topic, if any. An unknown topic id has no name to check. */
  #denial(name: string | undefined): KafkaError | null {
    if (this.#isTransactionDenied) return new KafkaError("TRANSACTIONAL_ID_AUTHORIZATION_FAILED");
    if (name === undefined || this.#context.access.authorize("Write", "Topic", name)) return null;
    return new KafkaError("TOPIC_AUTHORIZATION_FAILED");
  }

  #partition(
    topic: HostedTopic | undefined,
    request: PartitionRequest,
    isById: boolean,
    denial: KafkaError | null,
  ): PartitionResponse {
    const response: PartitionResponse = {
      index: request.index,
      errorCode: 0,
      baseOffset: -1,
      logAppendTimeMs: -1,
      logStartOffset: -1,
      recordErrors: [],
      errorMessage: null,
    };
    let found: LeaderPartition | null = null;
    try {
      if (denial !== null) throw denial;
      const partition = this.#find(topic, request, isById);
      found = partition;
      partition.traffic.produceRequests += 1;
      const result = this.#append(partition, request.records);
      if (result instanceof Promise) this.#awaitAppend(result, response, partition, request);
      else this.#appended(response, partition, result);
    } catch (error) {
      this.#reject(response, toKafkaError(error), found, request);
    }
    return response;
  }

  #awaitAppend(
    result: Promise<LogAppendResult>,
    response: PartitionResponse,
    partition: LeaderPartition,
    request: PartitionRequest,
  ): void {
    this.#appending.push(
      result.then(
        (appended) => this.#appended(response, partition, appended),
        (error: unknown) => this.#reject(response, toKafkaError(error), partition, request),
      ),
    );
  }

  #find(
    topic: HostedTopic | undefined,
    request: PartitionRequest,
    isById: boolean,
  ): LeaderPartition {
    const partition = this.#replicas.find(topic, request.index, isById);
    if (typeof partition === "string") throw new KafkaError(partition);
    this.#checkTopic(partition.topic);
    // A partition's ack queue takes quadratic time if one request can add thousands of waiters.
    if (this.#partitions.has(partition)) {
      throw new KafkaError(
        "INVALID_REQUEST",
        "The partition is listed more than once in the request",
      );
    }
    this.#partitions.add(partition);
    return partition;
  }

  #append(
    partition: LeaderPartition,
    records: Buffer | null,
  ): LogAppendResult | Promise<LogAppendResult> {
    const requiredAcks = requiredAcksOf(this.#request.acks);
    validateClientBatch(records, partition);
    this.#checkBatch(records);
    if (isTransactional(records)) return this.#appendVerified(partition, records, requiredAcks);
    return partition.appendPrepared(records, this.#prepare, {
      requiredAcks,
      origin: "client",
      connectionId: this.#context.connectionId,
    });
  }

  #appendVerified(
    partition: LeaderPartition,
    records: Buffer,
    requiredAcks: RequiredAcks,
  ): LogAppendResult | Promise<LogAppendResult> {
    const write = this.#transactionalWrite(partition, records);
    const restartsSequence = write.addsPartition;
    return this.#verifier.appendVerified(partition, write, (guard) =>
      partition.appendPrepared(records, this.#prepare, {
        requiredAcks,
        origin: "client",
        connectionId: this.#context.connectionId,
        guard,
        restartsSequence,
      }),
    );
  }

  #transactionalWrite(
    { topic, partitionIndex }: LeaderPartition,
    records: Buffer,
  ): TransactionalWrite {
    const { transactionalId } = this.#request;
    if (transactionalId === null) {
      throw new KafkaError(
        "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
        "A transactional batch requires a transactional id in the request",
      );
    }
    // Verification can be disabled, and no marker could end a transaction with such an id.
    const producerId = batchExactProducerId(records);
    if (typeof producerId === "bigint" || producerId < 0) {
      throw new KafkaError("INVALID_PRODUCER_ID_MAPPING");
    }
    return {
      transactionalId,
      producerId,
      producerEpoch: batchProducerEpoch(records),
      topic,
      partitionIndex,
      addsPartition: this.#context.apiVersion >= FIRST_VERSION_THAT_ADDS_PARTITIONS,
    };
  }

  #appended(
    response: PartitionResponse,
    partition: LeaderPartition,
    result: LogAppendResult,
  ): void {
    response.baseOffset = result.baseOffset;
    response.logAppendTimeMs = result.logAppendTimeMs;
    response.logStartOffset = result.logStartOffset;
    // A duplicate batch waits like the original: it may be appended but not yet replicated or
    // fsynced (invariant `retry-returns-same-offset`).
    const requiredAcks = requiredAcksOf(this.#request.acks);
    const ack = this.#acks.add(partition, result.lastOffset + 1, requiredAcks);
    this.#awaited.push({ response, traffic: partition.traffic, ack });
  }

  #checkTopic(name: string): void {
    if (isInternalTopic(name) && !this.#mayWriteInternalTopics) {
      throw new KafkaError("INVALID_TOPIC_EXCEPTION", `Cannot append to internal topic ${name}`);
    }
  }

  #checkBatch(records: Buffer): void {
    const { apiVersion } = this.#context;
    if (apiVersion < FIRST_VERSION_WITH_ZSTD && batchCompression(records) === "zstd") {
      throw new KafkaError(
        "UNSUPPORTED_COMPRESSION_TYPE",
        `zstd compression requires Produce version ${FIRST_VERSION_WITH_ZSTD} or later, but the request has version ${apiVersion}`,
      );
    }
  }

  #failUnacknowledged(): void {
    for (const { response, traffic, ack } of this.#awaited) {
      if (ack.rejection !== null) this.#fail(response, ack.rejection, traffic);
    }
  }

  /** Reports that a batch was not appended. */
  #reject(
    response: PartitionResponse,
    rejection: KafkaError,
    partition: LeaderPartition | null,
    { records }: PartitionRequest,
  ): void {
    const error = errorForVersion(rejection, this.#context.apiVersion);
    this.#fail(response, error, partition?.traffic ?? null);
    if (partition !== null && reportsLogStart(rejection.errorName, records)) {
      response.logStartOffset = partition.logStartOffset;
    }
    // This code explains nothing, and a response before v8, such as kafkajs gets, has no message.
    if (partition !== null && error.errorName === "UNKNOWN_SERVER_ERROR") {
      const { topic, partitionIndex } = partition;
      this.#logger.warn(
        { topic, partitionIndex, clientId: this.#context.clientId },
        `Rejected a batch for ${topic}-${partitionIndex} with UNKNOWN_SERVER_ERROR: ${error.message}`,
      );
    }
  }

  #fail(response: PartitionResponse, rejection: KafkaError, traffic: TrafficCounters | null): void {
    this.#hasError = true;
    if (traffic !== null) traffic.failedProduceRequests += 1;
    response.errorCode = rejection.code;
    response.baseOffset = -1;
    response.logAppendTimeMs = -1;
    response.logStartOffset = -1;
    response.errorMessage = rejection.message;
    if (
      rejection instanceof RecordValidationError &&
      this.#listedRecordCount < MAX_LISTED_RECORDS
    ) {
      this.#listedRecordCount += rejection.recordErrors.length;
      response.recordErrors = rejection.recordErrors.map(({ batchIndex, message }) => ({
        batchIndex,
        batchIndexErrorMessage: message,
      }));
    }
  }
}

/**
 * Whether any partition has a transactional batch although the client may not write with the
 * request's transactional id. Looking at only one would let the others through (CVE-2018-17196). A
 * second batch within a partition needs no check, because validation rejects it.
 */
function isTransactionDenied(
  { transactionalId, topicData }: ProduceRequest,
  access: Access,
): boolean {
  if (access.subject === null) return false;
  if (!topicData.some(({ partitionData }) => partitionData.some(hasTransactionalBatch)))
    return false;
  return transactionalId === null || !access.authorize("Write", "TransactionalId", transactionalId);
}

function hasTransactionalBatch({ records }: PartitionRequest): boolean {
  return records !== null && records.length >= BATCH_OVERHEAD && isTransactional(records);
}

function reportsLogStart(error: ErrorName, records: Buffer | null): boolean {
  if (!ERRORS_WITH_LOG_START.has(error) || records === null || !isSingleBatch(records))
    return false;
  // Kafka checks a transactional batch's epoch during verification, before the batch reaches the log.
  return error !== "INVALID_PRODUCER_EPOCH" || !isTransactional(records);
}

/** Translates the error of a failed verification into one that clients of this version handle. */
function errorForVersion(error: KafkaError, apiVersion: number): KafkaError {
  const { errorName } = error;
  if (errorName === "TRANSACTION_ABORTABLE" && apiVersion < FIRST_VERSION_WITH_ABORTABLE) {
    return new KafkaError("INVALID_TXN_STATE", "The partition was not added to the transaction");
  }
  const isUnexpected =
    errorName === "CONCURRENT_TRANSACTIONS" && apiVersion < FIRST_VERSION_THAT_ADDS_PARTITIONS;
  if (!isUnexpected && !COORDINATOR_ERRORS.has(errorName)) return error;
  // Every client retries this error, and does so without refreshing its metadata.
  return new KafkaError(
    "NOT_ENOUGH_REPLICAS",
    `Cannot verify that the partition is part of the transaction: ${errorName}`,
  );
}

function requiredAcksOf(acks: number): RequiredAcks {
  if (acks === -1 || acks === 0 || acks === 1) return acks;
  throw new KafkaError("INVALID_REQUIRED_ACKS", `Invalid acks value ${acks}: must be -1, 0 or 1`);
}
