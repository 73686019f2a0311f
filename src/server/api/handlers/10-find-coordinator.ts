import { APIS } from "../../../protocol/apis.ts";
import {
  errorCode,
  errorMessage,
  type ErrorName,
  KafkaError,
} from "../../../protocol/errors/kafka-error.ts";
import type { FindCoordinatorResponse } from "../../../protocol/messages/10-find-coordinator.ts";
import type { GroupCoordinator } from "../../group/coordinator.ts";
import { GROUP_METADATA_TOPIC } from "../../metadata/topic-names.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import type { ApiError } from "../../controller/controller.ts";
import type { BrokerEndPoint } from "../../metadata/image-queries.ts";

type Coordinator = FindCoordinatorResponse["coordinators"][number];

export interface FindCoordinatorDeps {
  readonly coordinator: GroupCoordinator;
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

const GROUP_KEY_TYPE = 0;
const TRANSACTION_KEY_TYPE = 1;
/** Placeholder values for the single-coordinator fields, which v4 and later do not encode. */
const UNUSED_SINGLE_FIELDS = { errorCode: 0, errorMessage: null, nodeId: 0, host: "", port: 0 };
/** Max keys per request, to bound the work that one request causes. */
const MAX_KEYS = 10_000;

const NO_TRANSACTIONS =
  "Transactions are not supported by this broker yet: leave transactional.id unset. Idempotent producers work.";

/**
 * FindCoordinator, versions 0-6: returns the broker that coordinates a group. The first lookup
 * creates `__consumer_offsets`.
 *
 * Transactions are not supported yet, so key type 1 gets TRANSACTIONAL_ID_AUTHORIZATION_FAILED. It
 * is the only error here that librdkafka treats as fatal and reports with its message; it retries
 * any other forever. Share groups (key type 2) and unknown types get INVALID_REQUEST.
 *
 * - v1: key type, error message
 * - v4: several keys per request
 * - v5: a new error code for transactions
 * - v6: share groups
 */
export function findCoordinatorHandler(
  deps: FindCoordinatorDeps,
): TypedApiHandler<typeof APIS.findCoordinator.request, typeof APIS.findCoordinator.response> {
  return handlerFor(APIS.findCoordinator, async (request, { apiVersion, listenerName }) => {
    const keys = apiVersion >= 4 ? request.coordinatorKeys : [request.key];
    const rejection = await prepare(deps, request.keyType, keys);
    const found = keys.map((key) =>
      rejection === null
        ? locate(deps, key, listenerName)
        : errorResponse(key, rejection.name, rejection.message),
    );
    const [single] = found;
    return apiVersion >= 4 || single === undefined
      ? { throttleTimeMs: 0, ...UNUSED_SINGLE_FIELDS, coordinators: found }
      : { throttleTimeMs: 0, ...single, coordinators: [] };
  });
}

/**
 * Validates the request and ensures that `__consumer_offsets` exists. Returns an error that applies
 * to every key, or null.
 */
async function prepare(
  deps: FindCoordinatorDeps,
  keyType: number,
  keys: readonly string[],
): Promise<ApiError | null> {
  if (keyType === TRANSACTION_KEY_TYPE) {
    return { name: "TRANSACTIONAL_ID_AUTHORIZATION_FAILED", message: NO_TRANSACTIONS };
  }
  if (keyType !== GROUP_KEY_TYPE) {
    return { name: "INVALID_REQUEST", message: `Unsupported coordinator key type ${keyType}.` };
  }
  if (keys.length > MAX_KEYS) {
    return { name: "INVALID_REQUEST", message: `A request may contain at most ${MAX_KEYS} keys.` };
  }
  if (keys.length === 0) return null;
  try {
    await deps.ensureInternalTopic(GROUP_METADATA_TOPIC);
    return null;
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    // Clients retry this error, and the message tells the user what is wrong.
    return { name: "COORDINATOR_NOT_AVAILABLE", message: error.message };
  }
}

function locate(deps: FindCoordinatorDeps, key: string, listenerName: string): Coordinator {
  const partitionIndex = deps.coordinator.partitionFor(key);
  const leader =
    partitionIndex === null
      ? null
      : deps.leaderEndpoint(GROUP_METADATA_TOPIC, partitionIndex, listenerName);
  if (leader === null) return errorResponse(key, "COORDINATOR_NOT_AVAILABLE");
  const { nodeId, host, port } = leader;
  return { key, nodeId, host, port, errorCode: 0, errorMessage: null };
}

function errorResponse(key: string, name: ErrorName, message = errorMessage(name)): Coordinator {
  return { key, nodeId: -1, host: "", port: -1, errorCode: errorCode(name), errorMessage: message };
}
