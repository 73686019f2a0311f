import { isUuid } from "../../../base/ids.ts";
import { APIS } from "../../../protocol/apis.ts";
import {
  errorCode,
  errorMessage,
  type ErrorName,
  KafkaError,
} from "../../../protocol/errors/kafka-error.ts";
import type { FindCoordinatorResponse } from "../../../protocol/messages/10-find-coordinator.ts";
import { coordinatorPartition } from "../../../protocol/partition-for-key.ts";
import {
  GROUP_METADATA_TOPIC,
  SHARE_GROUP_STATE_TOPIC,
  TRANSACTION_STATE_TOPIC,
} from "../../../protocol/topic-names.ts";
import { handlerFor, type RequestContext, type TypedApiHandler } from "../api-handler.ts";
import type { ApiError } from "../../controller/core/controller.ts";
import type { BrokerEndPoint } from "../../metadata/image-queries.ts";
import type { Access } from "../../security/acl/access.ts";

type Coordinator = FindCoordinatorResponse["coordinators"][number];

export interface FindCoordinatorDeps {
  /** Returns the topic's partition count, or undefined if the topic does not exist. */
  readonly partitionCount: (topic: string) => number | undefined;
  /**
   * Creates the internal topic if it does not exist, and resolves once its partitions have leaders.
   * Rejects with KafkaError.
   */
  readonly ensureInternalTopic: (name: string) => Promise<void>;
  /** Returns the endpoint of a partition's leader, or null if it has no leader. */
  readonly leaderEndpoint: (
    topic: string,
    partitionIndex: number,
    listenerName: string,
  ) => BrokerEndPoint | null;
}

interface KeyType {
  readonly topic: string;
  readonly minVersion: number;
  /** Returns the error for a key that is malformed or that the client may not look up, or null. */
  readonly check: (key: string, access: Access) => ErrorName | null;
}

/** The key types, indexed by their id. */
const KEY_TYPES: readonly KeyType[] = [
  {
    topic: GROUP_METADATA_TOPIC,
    minVersion: 0,
    check: (key, access) =>
      access.authorize("Describe", "Group", key) ? null : "GROUP_AUTHORIZATION_FAILED",
  },
  {
    topic: TRANSACTION_STATE_TOPIC,
    minVersion: 0,
    check: (key, access) =>
      access.authorize("Describe", "TransactionalId", key)
        ? null
        : "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
  },
  { topic: SHARE_GROUP_STATE_TOPIC, minVersion: 6, check: checkShareKey },
];
/** Placeholder values for the single-coordinator fields, which v4 and later do not encode. */
const UNUSED_SINGLE_FIELDS = { errorCode: 0, errorMessage: null, nodeId: 0, host: "", port: 0 };
/** Max keys per request, to bound the work that one request causes. */
const MAX_KEYS = 10_000;

/**
 * FindCoordinator, versions 0-6: returns the broker that coordinates a group, a transactional id or
 * a share partition. The first lookup creates the coordinator's topic. Unknown key types get
 * INVALID_REQUEST.
 *
 * - v1: key type, error message
 * - v4: several keys per request
 * - v5: a new error code for transactions
 * - v6: share partitions, whose keys are `group:topicId:partition`
 */
export function findCoordinatorHandler(
  deps: FindCoordinatorDeps,
): TypedApiHandler<typeof APIS.findCoordinator.request, typeof APIS.findCoordinator.response> {
  const rights = {
    inHandler: "Describe on each group or transactional id; ClusterAction for share partitions",
  };
  return handlerFor(APIS.findCoordinator, rights, async (request, context) => {
    const { apiVersion } = context;
    const keys = apiVersion >= 4 ? request.coordinatorKeys : [request.key];
    const found = await findAll(deps, request.keyType, keys, context);
    const [single] = found;
    return apiVersion >= 4 || single === undefined
      ? { throttleTimeMs: 0, ...UNUSED_SINGLE_FIELDS, coordinators: found }
      : { throttleTimeMs: 0, ...single, coordinators: [] };
  });
}

async function findAll(
  deps: FindCoordinatorDeps,
  keyType: number,
  keys: readonly string[],
  { access, apiVersion, listenerName }: RequestContext,
): Promise<Coordinator[]> {
  const invalid = (message: string) =>
    keys.map((key) => errorResponse(key, "INVALID_REQUEST", message));
  const type = KEY_TYPES[keyType];
  if (type === undefined || apiVersion < type.minVersion)
    return invalid(`Unsupported coordinator key type ${keyType}.`);
  if (keys.length > MAX_KEYS) return invalid(`A request may contain at most ${MAX_KEYS} keys.`);
  const rejections = keys.map((key) => type.check(key, access));
  const error = rejections.includes(null) ? await prepareTopic(deps, type.topic) : null;
  return keys.map((key, index) => {
    const rejection = rejections[index] ?? null;
    if (rejection !== null) return errorResponse(key, rejection);
    if (error !== null) return errorResponse(key, error.name, error.message);
    return locate(deps, type.topic, key, listenerName);
  });
}

/** Accepts only the form of `coordinatorKeyOf`, so a key hashes to the partition that has its state. */
function checkShareKey(key: string, access: Access): ErrorName | null {
  if (!access.authorize("ClusterAction", "Cluster")) return "CLUSTER_AUTHORIZATION_FAILED";
  // A group id may contain colons.
  const parts = key.split(":");
  const [topicId = "", partition = ""] = parts.splice(-2);
  const isValid =
    parts.join(":").trim() !== "" && isUuid(topicId) && /^(0|[1-9]\d{0,9})$/.test(partition);
  return isValid ? null : "INVALID_REQUEST";
}

/** Ensures that an internal topic exists. Returns the error for its keys if it cannot be created. */
async function prepareTopic(deps: FindCoordinatorDeps, topic: string): Promise<ApiError | null> {
  try {
    await deps.ensureInternalTopic(topic);
    return null;
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    // Clients retry this error, and the message tells the user what is wrong.
    return { name: "COORDINATOR_NOT_AVAILABLE", message: error.message };
  }
}

function locate(
  deps: FindCoordinatorDeps,
  topic: string,
  key: string,
  listenerName: string,
): Coordinator {
  const count = deps.partitionCount(topic);
  const leader =
    count === undefined
      ? null
      : deps.leaderEndpoint(topic, coordinatorPartition(key, count), listenerName);
  if (leader === null) return errorResponse(key, "COORDINATOR_NOT_AVAILABLE");
  const { nodeId, host, port } = leader;
  return { key, nodeId, host, port, errorCode: 0, errorMessage: null };
}

function errorResponse(key: string, name: ErrorName, message = errorMessage(name)): Coordinator {
  return { key, nodeId: -1, host: "", port: -1, errorCode: errorCode(name), errorMessage: message };
}
