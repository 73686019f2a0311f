/**
 * The reason for a {@link ClusterError}.
 *
 * - `INVALID_ARGUMENT`: an unknown or malformed option, API, error name or action.
 * - `NOT_FOUND`: an unknown node, topic, partition, group or fault.
 * - `INVALID_STATE`: the operation does not apply now, such as pausing a killed node, or a wait
 *   cannot end until you act, such as by starting a node.
 * - `INVALID_CONFIG`: a broker rejected its configuration.
 * - `START_FAILED`: a node exited before it served clients, or a port or directory is unusable.
 * - `TIMEOUT`: a wait ran out of time. The message says what is still wrong.
 * - `CLOSED`: the cluster has been closed, its supervisor process has died, or its control API cannot be reached.
 * - `FORBIDDEN`: the control API rejected the request's token, Host or Origin.
 * - `INTERNAL`: a bug in Holdfast.
 */
export type ClusterErrorCode =
  | "INVALID_ARGUMENT"
  | "NOT_FOUND"
  | "INVALID_STATE"
  | "INVALID_CONFIG"
  | "START_FAILED"
  | "TIMEOUT"
  | "CLOSED"
  | "FORBIDDEN"
  | "INTERNAL";

/** A {@link ClusterError} as JSON, as the control API and the supervisor send it. */
export interface ClusterErrorBody {
  readonly code: ClusterErrorCode;
  readonly message: string;
  /** Set if a scenario was cancelled: `unused` before its first request or fault. @internal */
  readonly cancellation?: "begun" | "unused" | undefined;
}

const BRAND = Symbol.for("holdfast.ClusterError");

/** The error with which every cluster operation rejects. Its message names the cause and the remedy. */
export class ClusterError extends Error {
  override readonly name = "ClusterError";
  readonly code: ClusterErrorCode;
  /** @internal */
  declare readonly cancellation?: ClusterErrorBody["cancellation"];

  constructor(code: ClusterErrorCode, message: string, options?: { readonly cause?: unknown }) {
    super(message, options);
    this.code = code;
  }

  /**
   * Also recognizes the errors of `run` and `observeCluster`, whose lazily loaded bundles have their own copy of this class.
   * @internal
   */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return typeof value === "object" && value !== null && BRAND in value;
  }

  static {
    Object.defineProperty(this.prototype, BRAND, { value: true });
  }
}

/** Converts any error to JSON. One that is not a ClusterError is a bug, and keeps its stack trace. */
export function errorBodyOf(error: unknown): ClusterErrorBody {
  if (error instanceof ClusterError)
    return { code: error.code, message: error.message, cancellation: error.cancellation };
  const details = error instanceof Error ? error.stack : undefined;
  return { code: "INTERNAL", message: details ?? String(error) };
}

/** Returns the message of whatever was thrown. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
