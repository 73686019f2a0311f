import { DiskError } from "../../base/disk.ts";
import { type ErrorName, KafkaError } from "../../protocol/errors/kafka-error.ts";

/**
 * What a client is told when reading or writing its partition failed with `error`. Anything but a
 * refusal and a failing disk is a bug, and is thrown on.
 */
export function refusalOf(error: unknown): KafkaError {
  if (error instanceof KafkaError) return error;
  if (error instanceof DiskError) {
    return new KafkaError("KAFKA_STORAGE_ERROR", undefined, { cause: error });
  }
  throw error;
}

/** What a log says to a producer of which it lacks batches. Clients take either for fatal. */
const AHEAD_OF_LOG: ReadonlySet<ErrorName> = new Set([
  "OUT_OF_ORDER_SEQUENCE_NUMBER",
  "INVALID_TXN_STATE",
]);

/** What a leader without a lease says in the place of the log's error: the client may come from the next leader (R15, X1). */
export function withoutLease(error: unknown): unknown {
  if (!(error instanceof KafkaError && AHEAD_OF_LOG.has(error.errorName))) return error;
  return new KafkaError("NOT_LEADER_OR_FOLLOWER", undefined, { cause: error });
}

/** Whether the disk is to blame, and not a bug of ours. */
export function isStorageError(error: unknown): boolean {
  return (
    error instanceof DiskError ||
    (error instanceof KafkaError && error.errorName === "KAFKA_STORAGE_ERROR")
  );
}
