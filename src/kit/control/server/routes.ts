import type { ClusterErrorCode } from "../../../client/errors.ts";

export const READY_PATH = "/readyz";
export const OPENAPI_PATH = "/openapi.json";

/** The HTTP status that accompanies each error code. */
export const ERROR_STATUSES = {
  INVALID_ARGUMENT: 400,
  FORBIDDEN: 403,
  NOT_FOUND: 404,
  INVALID_STATE: 409,
  INVALID_CONFIG: 422,
  START_FAILED: 500,
  INTERNAL: 500,
  CLOSED: 503,
  TIMEOUT: 504,
} as const satisfies Record<ClusterErrorCode, number>;
