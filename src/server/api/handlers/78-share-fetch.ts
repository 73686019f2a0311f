import type { Clock } from "../../../base/clock.ts";
import { APIS } from "../../../protocol/apis.ts";
import { errorCode, KafkaError } from "../../../protocol/errors/kafka-error.ts";
import type { ShareFetchRequest } from "../../../protocol/messages/78-share-fetch.ts";
import {
  FINAL_EPOCH,
  INITIAL_EPOCH,
  type PartitionId,
  partitionKeyOf,
  type SessionPartition,
  type ShareSession,
} from "../../share/delivery/sessions.ts";
import type { ShareFetch } from "../../share/delivery/share-fetch.ts";
import type { SharePartition } from "../../share/delivery/share-partition.ts";
import type { AcquiredRecords } from "../../share/partition/acquisition.ts";
import { handlerFor, type RequestContext, type TypedApiHandler } from "../api-handler.ts";
import {
  acknowledge,
  type AcknowledgeResult,
  failedResponse,
  invalidRequest,
  memberOf,
  partitionErrorOf,
  partitionsOf,
  responseTopicsOf,
  SHARE_RIGHTS,
  type ShareRequestDependencies,
} from "./share-requests.ts";

// ShareFetch, versions 1-2 (KIP-932).
//
// Acquires records for a member of a share group, from the partitions of its share session, which
// take turns at being served first. The request can carry acknowledgements. They are stored while the
// fetch runs, and the response waits for both. As in Kafka, the leader does not ask the group
// coordinator whether the member exists, or what it is assigned.
//
// - v2: the acquire mode (KIP-1206), and renewal of locks (KIP-1222)

export interface ShareFetchDependencies extends ShareRequestDependencies {
  readonly clock: Pick<Clock, "after">;
  /** `fetch.max.bytes` */
  readonly fetchMaxBytes: number;
}

interface ResponsePartition extends PartitionId {
  errorCode: number;
  acknowledgeErrorCode: number;
  acknowledgeErrorMessage: string | null;
  records: Buffer;
  acquiredRecords: readonly AcquiredRecords[];
}

/** The partitions of a session, each with its share partition or with the error code that it gets. */
type Targets = Map<SessionPartition, SharePartition | number>;

const BATCH_OPTIMIZED = 0;
const RECORD_LIMIT = 1;
const NO_RECORDS = Buffer.alloc(0);

/** Creates the ShareFetch handler. */
export function shareFetchHandler(
  dependencies: ShareFetchDependencies,
): TypedApiHandler<typeof APIS.shareFetch.request, typeof APIS.shareFetch.response> {
  const { shares } = dependencies;
  return handlerFor(APIS.shareFetch, SHARE_RIGHTS, async (request, context) => {
    const session = sessionOf(dependencies, request, context);
    if (session instanceof KafkaError) {
      await backOff(dependencies, session, request, context);
      return failedResponse(session);
    }
    const isFinal = request.shareSessionEpoch === FINAL_EPOCH;
    const throttleTimeMs = context.meter?.fetchThrottleMs() ?? 0;
    const acknowledging = hasAcknowledgements(request)
      ? acknowledge(dependencies, session, request, context)
      : [];
    const isFetching = !isFinal && !request.isRenewAck && throttleTimeMs === 0;
    const targets: Targets = isFetching ? targetsOf(dependencies, session, context) : new Map();
    const fetch = startFetch(dependencies, session, targets, { request, context });
    const [acknowledged] = await Promise.all([acknowledging, fetch?.run()]);
    fetch?.finish();
    context.onSent(() => fetch?.release());
    if (isFinal) shares.endSession(session);
    const partitions = responsePartitionsOf(targets, fetch, acknowledged);
    context.meter?.recordFetched(partitions.reduce((sum, each) => sum + each.records.length, 0));
    return {
      throttleTimeMs,
      errorCode: 0,
      acquisitionLockTimeoutMs: shares.configOf(session.groupId).lockDurationMs,
      ...responseTopicsOf(dependencies, partitions, context),
    };
  });
}

/** Validates a request, and opens or continues its session. */
function sessionOf(
  dependencies: ShareFetchDependencies,
  request: ShareFetchRequest,
  context: RequestContext,
): ShareSession | KafkaError {
  const member = memberOf(dependencies, request, context);
  if (member instanceof KafkaError) return member;
  const { shareSessionEpoch: epoch, shareAcquireMode } = request;
  const nonZero = (["maxBytes", "minBytes", "maxRecords", "maxWaitMs"] as const)
    .filter((field) => request[field] !== 0)
    .map((field) => `${field} must be set to 0, `);
  if (request.isRenewAck && nonZero.length > 0) {
    return invalidRequest(`${nonZero.join("")}if isRenewAck is true.`);
  }
  if (epoch === INITIAL_EPOCH && hasAcknowledgements(request)) return invalidRequest();
  if (shareAcquireMode !== BATCH_OPTIMIZED && shareAcquireMode !== RECORD_LIMIT) {
    return invalidRequest(`Unknown share acquire mode id: ${shareAcquireMode}`);
  }
  const forgotten = request.forgottenTopicsData.flatMap(({ topicId, partitions }) =>
    partitions.map((partitionIndex) => ({ topicId, partitionIndex })),
  );
  const { connectionId } = context;
  const session = dependencies.shares.beginRequest(
    { ...member, connectionId, epoch, added: partitionsOf(request), forgotten },
    (callback) => context.onDisconnect(callback),
  );
  return typeof session === "string" ? new KafkaError(session) : session;
}

function hasAcknowledgements({ topics }: ShareFetchRequest): boolean {
  return topics.some(({ partitions }) =>
    partitions.some(({ acknowledgementBatches }) => acknowledgementBatches.length > 0),
  );
}

/** Waits for `maxWaitMs` at the limit of sessions, because the client retries at once. */
function backOff(
  { clock }: ShareFetchDependencies,
  { errorName }: KafkaError,
  { maxWaitMs }: ShareFetchRequest,
  context: RequestContext,
): Promise<void> {
  if (errorName !== "SHARE_SESSION_LIMIT_REACHED") return Promise.resolve();
  return new Promise((resolve) => {
    const timer = clock.after(Math.max(0, maxWaitMs), resolve);
    context.onClose(() => {
      timer.cancel();
      resolve();
    });
  });
}

function targetsOf(
  { shares, image }: ShareFetchDependencies,
  { groupId, partitions, epoch }: ShareSession,
  context: RequestContext,
): Targets {
  // The connection has closed before the request could start, and has taken the session with it.
  if (epoch === FINAL_EPOCH) return new Map();
  return new Map(
    partitions.values().map((partition) => {
      const found =
        partitionErrorOf(image(), partition, context) ?? shares.open({ groupId, ...partition });
      return [partition, typeof found === "string" ? errorCode(found) : found];
    }),
  );
}

/** Returns null if the request can get no records, and so has nothing to wait for. */
function startFetch(
  { shares, fetchMaxBytes }: ShareFetchDependencies,
  session: ShareSession,
  targets: Targets,
  { request, context }: { readonly request: ShareFetchRequest; readonly context: RequestContext },
): ShareFetch | null {
  const partitions = [...targets.values()].filter((target) => typeof target !== "number");
  const quotaBytes = context.meter?.maxFetchBytes ?? Infinity;
  const maxBytes = Math.min(request.maxBytes, fetchMaxBytes, quotaBytes);
  if (partitions.length === 0 || request.maxRecords <= 0 || maxBytes <= 0) return null;
  partitions.push(...partitions.splice(0, request.shareSessionEpoch % partitions.length));
  const { epoch, memberId } = session;
  let isClosed = false;
  const fetch = shares.fetch(partitions, {
    memberId,
    maxBytes,
    minBytes: Math.min(request.minBytes, maxBytes),
    maxWaitMs: request.maxWaitMs,
    maxRecords: request.maxRecords,
    batchSize: request.batchSize,
    isRecordLimit: request.shareAcquireMode === RECORD_LIMIT,
    isWanted: () => !isClosed && session.epoch === epoch,
  });
  context.onClose(() => {
    isClosed = true;
    fetch.complete();
  });
  return fetch;
}

/** Lists the partitions that have records, an error or acknowledgements, and those new to the session. */
function responsePartitionsOf(
  targets: Targets,
  fetch: ShareFetch | null,
  acknowledged: readonly AcknowledgeResult[],
): ResponsePartition[] {
  const responses = new Map<string, ResponsePartition>();
  const responseOf = ({ topicId, partitionIndex }: PartitionId): ResponsePartition =>
    responses.getOrInsert(partitionKeyOf({ topicId, partitionIndex }), {
      topicId,
      partitionIndex,
      errorCode: 0,
      acknowledgeErrorCode: 0,
      acknowledgeErrorMessage: null,
      records: NO_RECORDS,
      acquiredRecords: [],
    });
  for (const [partition, target] of targets) {
    const result = typeof target === "number" ? target : resultOf(target, fetch);
    if (result === null || (result === 0 && !partition.mustReport)) continue;
    const response = responseOf(partition);
    if (typeof result === "number") response.errorCode = result;
    else Object.assign(response, result);
    partition.mustReport = response.errorCode !== 0;
  }
  for (const { error, ...partition } of acknowledged) {
    const response = responseOf(partition);
    response.acknowledgeErrorCode = error?.code ?? 0;
    response.acknowledgeErrorMessage = error?.message ?? null;
  }
  return [...responses.values()];
}

/** Returns a partition's records or its error code, or null if it is still loading. Counts the traffic. */
function resultOf(
  partition: SharePartition,
  fetch: ShareFetch | null,
): Pick<ResponsePartition, "records" | "acquiredRecords"> | number | null {
  const result = fetch?.results.get(partition);
  if (result === undefined) return fetch !== null && partition.isLoaded ? 0 : null;
  if (result instanceof KafkaError) return result.code;
  partition.replica.traffic.bytesOut += result.records.length;
  return { records: result.records, acquiredRecords: result.acquired };
}
