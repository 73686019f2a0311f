import { NO_RESPONSE } from "../../../intercept/call.ts";
import { APIS } from "../../../protocol/apis.ts";
import { errorCode } from "../../../protocol/errors/kafka-error.ts";
import { DEBUGGING_REPLICA_ID, type FetchRequest } from "../../../protocol/messages/01-fetch.ts";
import type {
  FetchOptions,
  FetchTarget,
  PartitionResponses,
} from "../../../replica/fetch/delayed-fetch.ts";
import type { ReplicaManager } from "../../../replica/manager.ts";
import type { ReadScope } from "../../../replica/partition/readable-partition.ts";
import { handlerFor, type RequestContext, type TypedApiHandler } from "../api-handler.ts";
import type { FetchSessions } from "../../../replica/fetch/sessions.ts";
import type { ConsumerLocation, ReplicaSelector } from "../read-replicas.ts";
import { LEADERSHIP_ERRORS, LeaderHints, type LeaderLookup } from "./leader-hints.ts";
import type { Access } from "../../security/acl/access.ts";

// Fetch, versions 4-18.
//
// Every caller is treated as a consumer and sees only committed records, whatever replica id it
// sends (invariant `read-only-committed`). Followers replicate over gRPC instead. From v11 a
// consumer may read from an in-sync follower. Replica id -2, which kafka-replica-verification uses,
// may read from any replica.
//
// - v5: log start offset
// - v7: fetch sessions (KIP-227)
// - v8: the client waits for the throttle time (KIP-219)
// - v9: leader epochs (KIP-320)
// - v11: rack id (KIP-392)
// - v12: flexible encoding, last fetched epoch (KIP-595)
// - v13: topic ids
// - v15: replica id moved into the replica state
// - v16: current leader hints (KIP-951)
// - v18: the replica's high watermark

const FIRST_VERSION_WITH_RACKS = 11;
const FIRST_VERSION_WITH_TOPIC_IDS = 13;
const FIRST_VERSION_WITH_REPLICA_STATE = 15;
const FIRST_VERSION_WITH_LEADERS = 16;

export interface FetchDependencies {
  readonly replicas: ReplicaManager;
  readonly sessions: FetchSessions;
  readonly leaderOf: LeaderLookup;
  /**
   * Returns the selector of a preferred read replica for a consumer, or undefined if it should read
   * from the leader.
   */
  readonly followerChoice: (consumer: ConsumerLocation) => ReplicaSelector | undefined;
}

/** Creates the Fetch handler. */
export function fetchHandler(
  dependencies: FetchDependencies,
  options: {
    /** `fetch.max.bytes`: the broker's limit on the response size, whatever the client requests. */
    readonly fetchMaxBytes: number;
  } & Pick<FetchOptions, "sendsPartialBatches">,
): TypedApiHandler<typeof APIS.fetch.request, typeof APIS.fetch.response> {
  const rights = { inHandler: "Read on each topic, or ClusterAction to send a replica id" };
  return handlerFor(APIS.fetch, rights, async (request, context) => {
    const { apiVersion, listenerName, principal, access, meter } = context;
    const isById = apiVersion >= FIRST_VERSION_WITH_TOPIC_IDS;
    const replicaId = replicaIdOf(request, apiVersion);
    const scope = scopeOf(replicaId, apiVersion);
    const { rackId } = request;
    const chooseFollower =
      scope === "in-sync" ? dependencies.followerChoice({ rackId, listenerName }) : undefined;
    const fetchContext = dependencies.sessions.begin(request, isById, principal.name);
    if (typeof fetchContext === "string")
      return { errorCode: errorCode(fetchContext), responses: [] };
    const throttleTimeMs = meter?.fetchThrottleMs() ?? 0;
    if (throttleTimeMs > 0) {
      // The session has advanced, as the client expects, but has recorded no offsets as reported.
      return { throttleTimeMs, errorCode: 0, sessionId: fetchContext.sessionId, responses: [] };
    }
    const maxBytes = maxBytesOf(request, options.fetchMaxBytes, context);
    const fetch = dependencies.replicas.fetch(fetchContext.partitions, isById, {
      minBytes: Math.min(request.minBytes, maxBytes),
      maxBytes,
      sendsPartialBatches: options.sendsPartialBatches,
      maxWaitMs: request.maxWaitMs,
      // Treat an unknown isolation level as read_committed, the stricter one.
      isReadCommitted: request.isolationLevel !== 0,
      scope,
      mayRead: readCheckOf(access, replicaId),
      chooseFollower,
    });
    const running = fetch.run();
    context.onClose(() => fetch.close());
    const results = await running;
    context.onSent(() => fetch.release());
    if (results === null) return NO_RESPONSE;
    meter?.recordFetched(recordBytesIn(results));
    const nodeEndpoints =
      apiVersion >= FIRST_VERSION_WITH_LEADERS
        ? addLeaderHints(fetch.targets, results, dependencies, listenerName)
        : [];
    const { errorCode: error, sessionId, responses } = fetchContext.finish(fetch.targets, results);
    return { errorCode: errorCode(error), sessionId, responses, nodeEndpoints };
  });
}

function maxBytesOf(
  request: FetchRequest,
  fetchMaxBytes: number,
  { meter }: RequestContext,
): number {
  return Math.max(0, Math.min(request.maxBytes, fetchMaxBytes, meter?.maxFetchBytes ?? Infinity));
}

function recordBytesIn(results: PartitionResponses): number {
  return results.reduce((sum, { records }) => sum + records.length, 0);
}

/**
 * Returns the ACL check for each topic, or undefined if the client is unrestricted. It runs on every
 * read, so a revocation also reaches the partitions of a fetch session and a fetch that is waiting.
 */
function readCheckOf(
  access: Access,
  replicaId: number,
): ((topic: string | undefined) => boolean) | undefined {
  if (access.subject === null) return undefined;
  // As in Kafka, a client that claims to be a follower needs the rights of a broker (CVE-2018-1288).
  if (replicaId >= 0) return () => access.authorize("ClusterAction", "Cluster");
  return (topic) => topic === undefined || access.authorize("Read", "Topic", topic);
}

function replicaIdOf({ replicaId, replicaState }: FetchRequest, apiVersion: number): number {
  return apiVersion < FIRST_VERSION_WITH_REPLICA_STATE ? replicaId : replicaState.replicaId;
}

function scopeOf(replicaId: number, apiVersion: number): ReadScope {
  if (apiVersion < FIRST_VERSION_WITH_RACKS) return "leader";
  return replicaId === DEBUGGING_REPLICA_ID ? "any" : "in-sync";
}

/**
 * Adds the current leader to each partition with a leadership error, and returns those leaders'
 * endpoints (KIP-951).
 */
function addLeaderHints(
  targets: readonly FetchTarget[],
  results: PartitionResponses,
  dependencies: FetchDependencies,
  listenerName: string,
): LeaderHints["nodeEndpoints"] {
  const { replicas, leaderOf } = dependencies;
  const hints = new LeaderHints(leaderOf, { nodeId: replicas.nodeId, listenerName });
  for (const [index, result] of results.entries()) {
    const target = targets[index];
    if (target === undefined || !LEADERSHIP_ERRORS.has(result.errorCode)) continue;
    const topic = replicas.topicName(target.topicId) ?? target.topic;
    hints.fillIn(result, { topic, partitionIndex: target.partition });
  }
  return hints.nodeEndpoints;
}
