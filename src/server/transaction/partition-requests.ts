import { errorCode, type ErrorName } from "../../protocol/errors/kafka-error.ts";
import type {
  AddPartitionsToTxnRequest,
  AddPartitionsToTxnResponse,
} from "../../protocol/messages/24-add-partitions-to-txn.ts";
import { isInternalTopic } from "../../protocol/topic-names.ts";
import { type AddPartitionsCommand, type ClaimedProducer, withFencingError } from "./commands.ts";
import { EPOCH_BUMP_VERSION, partitionSetOf } from "./metadata.ts";
import { checkRequestSize } from "./request-size.ts";
import type { Access } from "../security/acl/access.ts";

/** Returns the result for one partition of a request. */
export type PartitionCheck = (topic: string, partitionIndex: number) => ErrorName;

/** A producer's claim that some partitions belong to its ongoing transaction. */
export type Claim = ClaimedProducer & Pick<AddPartitionsCommand, "transactionalId" | "partitions">;

export interface PartitionOperations {
  readonly access: Access;
  readonly exists: (topic: string, partitionIndex: number) => boolean;
  readonly add: (command: Omit<AddPartitionsCommand, "kind">) => Promise<ErrorName>;
  readonly verify: (claim: Claim) => Promise<PartitionCheck>;
}

type Transaction = AddPartitionsToTxnRequest["transactions"][number];
type TopicResults = AddPartitionsToTxnResponse["resultsByTopicV3AndBelow"];

/** The first version of AddPartitionsToTxn that brokers send. Producers send the earlier ones. */
const FIRST_BROKER_VERSION = 4;
const FIRST_VERSION_WITH_PRODUCER_FENCED = 2;

/**
 * Runs an AddPartitionsToTxn request of any version, and builds its response. Rejects with
 * ProtocolError if the request is too large.
 */
export async function addOrVerifyPartitions(
  request: AddPartitionsToTxnRequest,
  apiVersion: number,
  operations: PartitionOperations,
): Promise<AddPartitionsToTxnResponse> {
  if (apiVersion < FIRST_BROKER_VERSION) {
    const transaction = {
      transactionalId: request.v3AndBelowTransactionalId,
      producerId: request.v3AndBelowProducerId,
      producerEpoch: request.v3AndBelowProducerEpoch,
      verifyOnly: false,
      topics: request.v3AndBelowTopics,
    };
    const resultsByTopicV3AndBelow = await runTransaction(transaction, apiVersion, operations);
    return { throttleTimeMs: 0, errorCode: 0, resultsByTransaction: [], resultsByTopicV3AndBelow };
  }
  if (!operations.access.authorize("ClusterAction", "Cluster")) {
    return {
      throttleTimeMs: 0,
      errorCode: errorCode("CLUSTER_AUTHORIZATION_FAILED"),
      resultsByTransaction: [],
      resultsByTopicV3AndBelow: [],
    };
  }
  checkRequestSize(request.transactions);
  const resultsByTransaction = [];
  // One at a time is fast enough, because brokers send only one.
  for (const transaction of request.transactions) {
    const topicResults = await runTransaction(transaction, apiVersion, operations);
    resultsByTransaction.push({ transactionalId: transaction.transactionalId, topicResults });
  }
  return { throttleTimeMs: 0, errorCode: 0, resultsByTransaction, resultsByTopicV3AndBelow: [] };
}

async function runTransaction(
  { transactionalId, producerId, producerEpoch, verifyOnly, topics }: Transaction,
  apiVersion: number,
  { access, exists, add, verify }: PartitionOperations,
): Promise<TopicResults> {
  const isFromBroker = apiVersion >= FIRST_BROKER_VERSION;
  const partitions = partitionSetOf(topics.map(({ name, partitions }) => [name, partitions]));
  const resultsOf = (check: PartitionCheck): TopicResults =>
    Array.from(partitions, ([name, partitionIndexes]) => ({
      name,
      resultsByPartition: Array.from(partitionIndexes, (partitionIndex) => ({
        partitionIndex,
        partitionErrorCode: errorCode(check(name, partitionIndex)),
      })),
    }));
  if (!isFromBroker && !access.authorize("Write", "TransactionalId", transactionalId)) {
    return resultsOf(() => "TRANSACTIONAL_ID_AUTHORIZATION_FAILED");
  }
  const mayWrite = (topic: string): boolean =>
    isFromBroker || (!isInternalTopic(topic) && access.authorize("Write", "Topic", topic));
  const problemOf = (topic: string, partitionIndex: number): ErrorName | null => {
    if (!mayWrite(topic)) return "TOPIC_AUTHORIZATION_FAILED";
    return exists(topic, partitionIndex) ? null : "UNKNOWN_TOPIC_OR_PARTITION";
  };
  const hasProblem = topics.some(({ name, partitions }) =>
    partitions.some((partitionIndex) => problemOf(name, partitionIndex) !== null),
  );
  if (hasProblem) return resultsOf((...each) => problemOf(...each) ?? "OPERATION_NOT_ATTEMPTED");
  const producer = { transactionalId, producerId, producerEpoch };
  if (verifyOnly) return resultsOf(await verify({ partitions, ...producer }));
  // A broker adds partitions only on behalf of a producer that uses the newer protocol.
  const transactionVersion = isFromBroker ? EPOCH_BUMP_VERSION : 0;
  const error = await add({ partitions, transactionVersion, ...producer });
  return resultsOf(() => withFencingError(error, apiVersion >= FIRST_VERSION_WITH_PRODUCER_FENCED));
}
