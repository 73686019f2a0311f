import { clampInt64, type WideInt64 } from "../../base/int64.ts";
import { type Api, APIS } from "../../protocol/apis.ts";
import { codecFor } from "../../protocol/codec/codec.ts";
import type { Infer, Message } from "../../protocol/codec/schema.ts";
import { errorName, ProtocolError } from "../../protocol/errors/kafka-error.ts";
import type { FetchRequest, FetchResponse } from "../../protocol/messages/01-fetch.ts";
import {
  EARLIEST_LOCAL_TIMESTAMP,
  EARLIEST_TIMESTAMP,
  LATEST_TIMESTAMP,
  type ListOffsetsRequest,
  type ListOffsetsResponse,
} from "../../protocol/messages/02-list-offsets.ts";
import type {
  OffsetCommitRequest,
  OffsetCommitResponse,
} from "../../protocol/messages/08-offset-commit.ts";
import type {
  OffsetFetchRequest,
  OffsetFetchResponse,
} from "../../protocol/messages/09-offset-fetch.ts";
import type { JoinGroupRequest, JoinGroupResponse } from "../../protocol/messages/11-join-group.ts";
import type { SyncGroupRequest, SyncGroupResponse } from "../../protocol/messages/14-sync-group.ts";
import type { ApiVersionsRequest } from "../../protocol/messages/18-api-versions.ts";
import type {
  DeleteRecordsRequest,
  DeleteRecordsResponse,
} from "../../protocol/messages/21-delete-records.ts";
import type {
  InitProducerIdRequest,
  InitProducerIdResponse,
} from "../../protocol/messages/22-init-producer-id.ts";
import type { EndTxnRequest, EndTxnResponse } from "../../protocol/messages/26-end-txn.ts";
import type { TxnOffsetCommitRequest } from "../../protocol/messages/28-txn-offset-commit.ts";
import type {
  ConsumerGroupHeartbeatRequest,
  ConsumerGroupHeartbeatResponse,
} from "../../protocol/messages/68-consumer-group-heartbeat.ts";
import type {
  AlterShareGroupOffsetsRequest,
  AlterShareGroupOffsetsResponse,
} from "../../protocol/messages/91-alter-share-group-offsets.ts";
import {
  type ConsumerProtocolAssignment,
  consumerProtocolAssignment,
  consumerProtocolSubscription,
} from "../../protocol/messages/internal/consumer-protocol.ts";
import {
  batchBaseOffset,
  batchCrc,
  batchLastOffset,
  batchLeaderEpoch,
  batchProducerId,
  batchRecordCount,
  batchSizeBytes,
  completeBatchesBytes,
  isControl,
  isTransactional,
} from "../../protocol/records/batch.ts";
import type { CallContext, FetchSessionLookup, ShareRules, ShareRulesLookup } from "../call.ts";
import type {
  DeliveredBatch,
  EventOrigin,
  FetchedPartition,
  LedgerEvent,
  PartitionRef,
  ProduceEvent,
  ProduceResultEvent,
  TransactionalProducer,
} from "./events.ts";
import { partitionRefOf, PartitionTable, type TopicKey, type Topics } from "./partitions.ts";
import type { Struct } from "../../protocol/requests/layout.ts";
import {
  describeAlterConfigs,
  describeCreateTopics,
  describeReassignments,
} from "./unsafe-topics.ts";

// How each API other than Produce becomes an event. A response is not decoded but comes from a handler
// or a fault, so it may lack the fields that have their default value.

/** The node's state that gives a request its meaning. */
export interface RequestLookups {
  readonly topics: Topics;
  readonly fetchSessions: Pick<FetchSessionLookup, "targetsOf">;
  readonly shareRulesOf: ShareRulesLookup;
}

type WithoutOrigin<Event> = Event extends unknown ? Omit<Event, keyof EventOrigin> : never;
export type EventBody = WithoutOrigin<Exclude<LedgerEvent, ProduceEvent | ProduceResultEvent>>;

/** Returns a request's event, if it has one. `response` is null if none is sent. */
type Finish<Response> = (response: Response | null) => EventBody | null;

/** Examines a request on its arrival. */
type Describe<Request, Response> = (
  request: Request,
  lookups: RequestLookups,
  context: CallContext,
) => Finish<Response>;

/** The APIs that are recorded, other than Produce. */
export const DESCRIBERS: ReadonlyMap<Api, Describe<Struct, Struct>> = new Map([
  describer(APIS.apiVersions, describeApiVersions),
  describer(APIS.fetch, describeFetch),
  describer(APIS.listOffsets, describeListOffsets),
  describer(APIS.offsetCommit, (request, lookups) => describeCommit(request, lookups, null)),
  describer(APIS.txnOffsetCommit, (request, lookups) =>
    describeCommit(request, lookups, producerOf(request)),
  ),
  describer(APIS.offsetFetch, describeOffsetFetch),
  describer(APIS.joinGroup, describeJoinGroup),
  describer(APIS.syncGroup, describeSyncGroup),
  describer(APIS.consumerGroupHeartbeat, (request, { topics }) =>
    describeHeartbeat(request, topics),
  ),
  describer(APIS.shareGroupHeartbeat, (request, { topics, shareRulesOf }) =>
    describeHeartbeat(request, topics, shareRulesOf(request.groupId)),
  ),
  describer(APIS.alterShareGroupOffsets, describeShareReset),
  describer(APIS.initProducerId, describeInitProducerId),
  describer(APIS.endTxn, describeEndTxn),
  describer(APIS.deleteRecords, describeDeleteRecords),
  describer(APIS.createTopics, describeCreateTopics),
  describer(APIS.alterConfigs, describeAlterConfigs),
  describer(APIS.incrementalAlterConfigs, describeAlterConfigs),
  describer(APIS.alterPartitionReassignments, describeReassignments),
]);

function describer<Req extends Message, Res extends Message>(
  api: Api<Req, Res>,
  describe: Describe<Infer<Req>, Infer<Res>>,
): [Api, Describe<Struct, Struct>] {
  // The function is only called with requests and responses of `api`.
  return [api, describe as Describe<Struct, Struct>];
}

function describeApiVersions(
  request: ApiVersionsRequest,
  _lookups: RequestLookups,
  { apiVersion }: CallContext,
): Finish<unknown> {
  return () => ({
    kind: "api-versions",
    apiVersion,
    softwareName: request.clientSoftwareName,
    softwareVersion: request.clientSoftwareVersion,
  });
}

function describeFetch(
  request: FetchRequest,
  lookups: RequestLookups,
  { principal }: CallContext,
): Finish<FetchResponse> {
  // An incremental Fetch lists only the partitions whose position has changed.
  const targets = lookups.fetchSessions.targetsOf(request, principal.name).map((target) => {
    const key = { name: target.topic, topicId: target.topicId };
    const ref = partitionRefOf(lookups.topics, key, target.partition);
    return { key, ref, fetchOffset: target.fetchOffset };
  });
  return (response) => {
    const delivered = new PartitionTable<
      Omit<FetchedPartition, keyof PartitionRef | "fetchOffset">
    >();
    for (const { topic: name, topicId, partitions } of response?.responses ?? []) {
      for (const { partitionIndex, logStartOffset, records } of partitions) {
        if (!records) continue;
        const batches = deliveredBatchesOf(records);
        if (batches.length === 0) continue;
        const hasPartialBatch = completeBatchesBytes(records) < records.length || undefined;
        delivered.add({ name, topicId }, partitionIndex, {
          logStartOffset,
          batches,
          hasPartialBatch,
        });
      }
    }
    const partitions = targets.flatMap(({ key, ref, fetchOffset }) => {
      const found = delivered.take(key, ref.partition);
      return found === undefined ? [] : { fetchOffset, ...ref, ...found };
    });
    if (partitions.length === 0) return null;
    return { kind: "fetch", isReadCommitted: request.isolationLevel !== 0, partitions };
  };
}

export function deliveredBatchesOf(records: Buffer): DeliveredBatch[] {
  const batches: DeliveredBatch[] = [];
  const endPosition = completeBatchesBytes(records);
  for (let at = 0; at < endPosition; at += batchSizeBytes(records, at)) {
    batches.push({
      baseOffset: batchBaseOffset(records, at),
      lastOffset: batchLastOffset(records, at),
      recordCount: batchRecordCount(records, at),
      leaderEpoch: batchLeaderEpoch(records, at),
      crc: batchCrc(records, at),
      producerId: batchProducerId(records, at),
      isTransactional: isTransactional(records, at),
      isControl: isControl(records, at),
    });
  }
  return batches;
}

function describeListOffsets(
  request: ListOffsetsRequest,
  { topics }: RequestLookups,
): Finish<ListOffsetsResponse> {
  const match = matchPartitions(topics, request);
  return (response) => {
    const partitions = match(response).flatMap(({ ref, requested, result }) =>
      result?.errorCode === 0 && result.offset >= 0
        ? { target: targetOf(requested.timestamp), offset: result.offset, ...ref }
        : [],
    );
    return partitions.length === 0 ? null : { kind: "list-offsets", partitions };
  };
}

function targetOf(timestamp: bigint): "earliest" | "latest" | "timestamp" {
  if (timestamp === LATEST_TIMESTAMP) return "latest";
  const isEarliest = timestamp === EARLIEST_TIMESTAMP || timestamp === EARLIEST_LOCAL_TIMESTAMP;
  return isEarliest ? "earliest" : "timestamp";
}

function describeCommit(
  request: OffsetCommitRequest | TxnOffsetCommitRequest,
  { topics }: RequestLookups,
  transaction: TransactionalProducer | null,
): Finish<OffsetCommitResponse> {
  const match = matchPartitions(topics, request);
  return (response) => ({
    kind: "offset-commit",
    group: request.groupId,
    memberId: request.memberId,
    generationId: request.generationIdOrMemberEpoch,
    transaction,
    partitions: match(response).map(({ ref, requested, result }) => ({
      offset: clampInt64(requested.committedOffset),
      isAcknowledged: result?.errorCode === 0,
      ...ref,
    })),
  });
}

function describeOffsetFetch(
  { groupId }: OffsetFetchRequest,
  { topics }: RequestLookups,
  { apiVersion }: CallContext,
): Finish<OffsetFetchResponse> {
  return (response) => {
    const groups = apiVersion < 8 ? [{ groupId, topics: response?.topics }] : response?.groups;
    const partitions = (groups ?? []).flatMap(({ groupId: group, topics: fetched = [] }) =>
      fetched.flatMap((key) =>
        key.partitions.flatMap(({ partitionIndex, committedOffset, errorCode }) => {
          const offset = clampInt64(committedOffset);
          const ref = partitionRefOf(topics, key, partitionIndex);
          return errorCode === 0 && offset >= 0 ? { group, offset, ...ref } : [];
        }),
      ),
    );
    return partitions.length === 0 ? null : { kind: "offset-fetch", partitions };
  };
}

function describeJoinGroup(request: JoinGroupRequest): Finish<JoinGroupResponse> {
  const metadata = request.protocolType === "consumer" ? request.protocols[0]?.metadata : undefined;
  const topics = metadata && decodeEmbedded(consumerProtocolSubscription, metadata)?.topics;
  return (response) =>
    response?.errorCode === 0 && topics
      ? { kind: "subscription", memberId: response.memberId, topics }
      : null;
}

function describeSyncGroup(
  { groupId, memberId, generationId }: SyncGroupRequest,
  { topics }: RequestLookups,
): Finish<SyncGroupResponse> {
  return (response) => {
    if (response?.errorCode !== 0 || response.protocolType !== "consumer") return null;
    const partitions = assignedPartitionsIn(response.assignment).flatMap((assigned) =>
      assigned.partitions.map((index) => partitionRefOf(topics, { name: assigned.topic }, index)),
    );
    return { kind: "assignment", group: groupId, memberId, generationId, partitions };
  };
}

/** Decodes an assignment. A member without partitions may get no bytes at all. */
export function assignedPartitionsIn(
  bytes: Buffer,
): ConsumerProtocolAssignment["assignedPartitions"] {
  return decodeEmbedded(consumerProtocolAssignment, bytes)?.assignedPartitions ?? [];
}

/** Decodes a message of the consumer protocol. Every version starts like version 0, after the version number. */
function decodeEmbedded<Schema extends Message>(
  schema: Schema,
  bytes: Buffer,
): Infer<Schema> | undefined {
  try {
    return codecFor(schema, 0).decodePrefix(bytes, 2);
  } catch (error) {
    if (error instanceof ProtocolError) return undefined;
    throw error;
  }
}

function describeHeartbeat(
  request: Pick<ConsumerGroupHeartbeatRequest, "groupId" | "memberId">,
  topics: Topics,
  share?: ShareRules,
): Finish<ConsumerGroupHeartbeatResponse> {
  return (response) => {
    if (response?.errorCode !== 0 || !response.assignment) return null;
    return {
      kind: "assignment",
      group: request.groupId,
      memberId: response.memberId ?? request.memberId,
      generationId: response.memberEpoch,
      partitions: response.assignment.topicPartitions.flatMap((assigned) =>
        assigned.partitions.map((index) => partitionRefOf(topics, assigned, index)),
      ),
      ...(share && { share: recordedOf(share) }),
    };
  };
}

/** Picks the group configs that the ledger stores. A broker passes an object with all of them. */
export function recordedOf(rules: ShareRules): ShareRules {
  const { lockDurationMs, deliveryCountLimit, autoOffsetReset, deadLetterTopic } = rules;
  return { lockDurationMs, deliveryCountLimit, autoOffsetReset, deadLetterTopic };
}

/** An operator's reset of a share group moves it as a commit from outside the group does. */
function describeShareReset(
  { groupId: group, topics }: AlterShareGroupOffsetsRequest,
  lookups: RequestLookups,
): Finish<AlterShareGroupOffsetsResponse> {
  const named = <Entry>(all: readonly { topicName: string; partitions: Entry[] }[]) => ({
    topics: all.map(({ topicName: name, partitions }) => ({ name, partitions })),
  });
  const match = matchPartitions(lookups.topics, named(topics));
  return (response) => ({
    kind: "offset-commit",
    group,
    memberId: "",
    generationId: -1,
    transaction: null,
    partitions: match(response && named(response.responses)).map(({ ref, requested, result }) => ({
      offset: clampInt64(requested.startOffset),
      isAcknowledged: result?.errorCode === 0,
      ...ref,
    })),
  });
}

function describeInitProducerId(request: InitProducerIdRequest): Finish<InitProducerIdResponse> {
  const { transactionalId, transactionTimeoutMs } = request;
  return (response) => {
    if (transactionalId === null || response?.errorCode !== 0) return null;
    const producer = producerOf({ ...response, transactionalId });
    return { kind: "init-producer-id", transactionTimeoutMs, ...producer };
  };
}

function describeEndTxn(request: EndTxnRequest): Finish<EndTxnResponse> {
  return (response) =>
    isDenied(response)
      ? null
      : {
          kind: "end-transaction",
          isCommit: request.committed,
          isAcknowledged: response?.errorCode === 0,
          ...producerOf(request),
        };
}

function describeDeleteRecords(
  request: DeleteRecordsRequest,
  { topics }: RequestLookups,
): Finish<DeleteRecordsResponse> {
  const match = matchPartitions(topics, request);
  return (response) => ({
    kind: "delete-records",
    partitions: match(response).map(({ ref, requested, result }) => ({
      offset: result?.errorCode === 0 ? result.lowWatermark : clampInt64(requested.offset),
      ...ref,
    })),
  });
}

function producerOf(message: {
  readonly transactionalId: string;
  readonly producerId: WideInt64;
  readonly producerEpoch: number;
}): TransactionalProducer {
  const { transactionalId, producerId, producerEpoch } = message;
  return { transactionalId, producerId: clampInt64(producerId), producerEpoch };
}

interface Indexed {
  readonly partitionIndex: number;
}

interface TopicList<Partition> {
  readonly topics: readonly (TopicKey & { readonly partitions: readonly Partition[] })[];
}

/** Resolves a request's partitions now, and returns the function that pairs each with its result. */
function matchPartitions<Requested extends Indexed>(topics: Topics, request: TopicList<Requested>) {
  const entries = request.topics.flatMap((key) =>
    key.partitions.map((requested) => {
      return { key, requested, ref: partitionRefOf(topics, key, requested.partitionIndex) };
    }),
  );
  return <Result extends Indexed & { readonly errorCode: number }>(
    response: TopicList<Result> | null,
  ) => {
    const results = new PartitionTable<Result>();
    for (const topic of response?.topics ?? []) {
      for (const result of topic.partitions) results.add(topic, result.partitionIndex, result);
    }
    return entries.flatMap(({ key, requested, ref }) => {
      const result = results.nextResult(key, ref.partition);
      return isDenied(result) ? [] : { ref, requested, result };
    });
  };
}

/**
 * Whether the ACLs rejected a request or partition. Unlike after other errors, it certainly had no
 * effect, so it is not recorded: the audit would accept a denied DeleteRecords as the cause of a loss.
 */
function isDenied(result: { readonly errorCode: number } | null | undefined): boolean {
  return errorName(result?.errorCode ?? 0).endsWith("_AUTHORIZATION_FAILED");
}
