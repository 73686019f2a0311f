import { errorCode, errorMessage, type ErrorName } from "../../../protocol/errors/kafka-error.ts";

/**
 * Controller timeout for requests that carry none. It is shorter than the clients' default request
 * timeout.
 */
export const QUORUM_TIMEOUT_MS = 20_000;

interface VoterErrorResponse {
  readonly throttleTimeMs: number;
  readonly errorCode: number;
  readonly errorMessage: string;
}

/**
 * Validates the cluster id and voter id of an AddRaftVoter or RemoveRaftVoter request. Returns the
 * error response, or null if both are valid.
 */
export function validateVoterRequest(
  request: { readonly clusterId: string | null; readonly voterId: number },
  clusterId: string,
): VoterErrorResponse | null {
  if (request.clusterId !== null && request.clusterId !== clusterId) {
    return voterErrorResponse("INCONSISTENT_CLUSTER_ID");
  }
  return request.voterId < 0
    ? voterErrorResponse("INVALID_REQUEST", "The voter id must not be negative")
    : null;
}

export function voterErrorResponse(
  name: ErrorName,
  message = errorMessage(name),
): VoterErrorResponse {
  return { throttleTimeMs: 0, errorCode: errorCode(name), errorMessage: message };
}
