import { DiskError } from "../../base/disk.ts";
import { type ErrorName, KafkaError } from "../../protocol/errors/kafka-error.ts";
import { IgnoredReadError } from "../../storage/log/reads.ts";

/**
 * Converts an error from a partition read or write into the KafkaError for the client. Anything
 * other than a KafkaError or DiskError is a bug and is rethrown.
 */
export function toKafkaError(error: unknown): KafkaError {
  if (error instanceof IgnoredReadError) return new KafkaError("UNKNOWN_SERVER_ERROR");
  if (error instanceof KafkaError) return error;
  if (error instanceof DiskError) {
    return new KafkaError("KAFKA_STORAGE_ERROR", undefined, { cause: error });
  }
  throw error;
}

/**
 * Errors that the log raises when it lacks a producer's earlier batches. Clients treat both as
 * fatal.
 */
const PRODUCER_AHEAD_ERRORS: ReadonlySet<ErrorName> = new Set([
  "OUT_OF_ORDER_SEQUENCE_NUMBER",
  "INVALID_TXN_STATE",
]);

/**
 * Replaces a fatal producer state error with NOT_LEADER_OR_FOLLOWER, for a leader whose lease has
 * expired. The producer may have written the missing batches to a newer leader (rule
 * `leader-lease`, invariant `sequences-contiguous`).
 */
export function errorWithoutLease(error: unknown): unknown {
  if (!(error instanceof KafkaError && PRODUCER_AHEAD_ERRORS.has(error.errorName))) return error;
  return new KafkaError("NOT_LEADER_OR_FOLLOWER", undefined, { cause: error });
}

/** Whether the error is a storage failure, as opposed to a bug or an invalid request. */
export function isStorageError(error: unknown): boolean {
  return (
    error instanceof DiskError ||
    (error instanceof KafkaError && error.errorName === "KAFKA_STORAGE_ERROR")
  );
}
