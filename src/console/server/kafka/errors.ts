import { ClusterError, type ClusterErrorCode } from "../../../client/errors.ts";
import { type ErrorName, errorName, KafkaError } from "../../../protocol/errors/kafka-error.ts";

/** The part of a response that reports success or failure. */
export interface Outcome {
  readonly errorCode: number;
  readonly errorMessage?: string | null;
}

/** The Kafka errors that the caller can correct. All others say something about the cluster's state. */
const CODES: Partial<Record<ErrorName, ClusterErrorCode>> = {
  UNKNOWN_TOPIC_OR_PARTITION: "NOT_FOUND",
  INVALID_CONFIG: "INVALID_CONFIG",
  INVALID_TOPIC_EXCEPTION: "INVALID_ARGUMENT",
  INVALID_PARTITIONS: "INVALID_ARGUMENT",
  INVALID_REPLICATION_FACTOR: "INVALID_ARGUMENT",
  INVALID_REQUEST: "INVALID_ARGUMENT",
  INVALID_RECORD: "INVALID_ARGUMENT",
  MESSAGE_TOO_LARGE: "INVALID_ARGUMENT",
  POLICY_VIOLATION: "INVALID_ARGUMENT",
  REQUEST_TIMED_OUT: "TIMEOUT",
};

/** Throws a ClusterError unless the outcome is a success. `action` continues the sentence "Cannot". */
export function checked<T extends Outcome>(action: string, outcome: T | undefined): T {
  if (outcome?.errorCode === 0) return outcome;
  const name = errorName(outcome?.errorCode ?? -1);
  const cause = new KafkaError(name, outcome?.errorMessage ?? undefined);
  const message = `Cannot ${action}: ${cause.message} (${name})`;
  throw new ClusterError(CODES[name] ?? "INVALID_STATE", message, { cause });
}

/** Turns a failed request into null, for `Promise.catch`. Any other error is a bug, and is rethrown. */
export function nullIfFailed(error: unknown): null {
  if (error instanceof ClusterError) return null;
  throw error;
}
