import type { Clock } from "../../../base/clock.ts";
import { KeyedMutex } from "../../../base/keyed-mutex.ts";
import { Limiter } from "../../../base/limiter.ts";
import type { Offload } from "../../../base/offload.ts";
import type { ErrorName } from "../../../protocol/errors/kafka-error.ts";
import type { PartitionLog } from "../../../replica/partition/partition-log.ts";
import type { DeadLetters, SharePartitionKey, WriteDeadLetters } from "../contract.ts";
import type { Retries } from "../retries.ts";
import { coordinatorKeyOf } from "../partitioning.ts";
import type { DeadLetterBatch } from "./appender.ts";
import { buildDeadLetterBatch, type DeadLetter } from "./batch.ts";
import { type DestinationDependencies, destinationOf } from "./destination.ts";
import { SourceRecords } from "./source-records.ts";

export interface DeadLetterWriterDependencies extends DestinationDependencies {
  readonly clock: Pick<Clock, "wallMs">;
  readonly offload: Offload;
  readonly retries: Retries;
  /** Returns this broker's log of a share partition, or null if it has none any more. */
  readonly logOf: (key: SharePartitionKey) => Pick<PartitionLog, "logEndOffset" | "read"> | null;
  /** Sends a batch to a broker, which may be this one. See `AppendDeadLetters`. */
  readonly send: (nodeId: number, request: DeadLetterBatch) => Promise<void>;
}

/** Max batches in memory. Waiting dead letters hold no records, and the limit on locks bounds their number. */
export const MAX_BATCHES_IN_FLIGHT = 32;

/** The errors of a topic that is being created or a leader that is moving. As in Kafka, NOT_ENOUGH_REPLICAS is final. */
const RETRIABLE: ReadonlySet<ErrorName> = new Set([
  "LEADER_NOT_AVAILABLE",
  "NETWORK_EXCEPTION",
  "NOT_LEADER_OR_FOLLOWER",
  "REQUEST_TIMED_OUT",
  "TOPIC_ALREADY_EXISTS",
  "UNKNOWN_TOPIC_ID",
  "UNKNOWN_TOPIC_OR_PARTITION",
]);

/**
 * Returns the WriteDeadLetters of this broker (Kafka's ShareGroupDLQStateManager). A share partition
 * has one write in flight. The calls that arrive meanwhile share the next one, and its outcome. A retry
 * can write a dead letter twice.
 */
export function deadLetterWriter(dependencies: DeadLetterWriterDependencies): WriteDeadLetters {
  const mutex = new KeyedMutex();
  const limiter = new Limiter(MAX_BATCHES_IN_FLIGHT);
  const waiting = new Map<
    string,
    { readonly ranges: DeadLetters[]; readonly done: Promise<void> }
  >();
  const writeAll = async (
    key: SharePartitionKey,
    ranges: readonly DeadLetters[],
  ): Promise<void> => {
    const letters = ranges.flatMap(lettersOf).sort((a, b) => a.offset - b.offset);
    while (letters.length > 0) {
      const count = await dependencies.retries.run(
        () => limiter.run(() => writeBatch(dependencies, key, letters)),
        ({ errorName }) => RETRIABLE.has(errorName),
      );
      letters.splice(0, count);
    }
  };
  return (key, range) => {
    const id = coordinatorKeyOf(key);
    const next = waiting.getOrInsertComputed(id, () => {
      const ranges: DeadLetters[] = [];
      const done = mutex.run(id, () => {
        waiting.delete(id);
        return writeAll(key, ranges);
      });
      return { ranges, done };
    });
    next.ranges.push(range);
    return next.done;
  };
}

/** Makes one attempt to write the first dead letters, and resolves with their number. */
async function writeBatch(
  dependencies: DeadLetterWriterDependencies,
  key: SharePartitionKey,
  letters: readonly DeadLetter[],
): Promise<number> {
  const { clock, image, logOf, offload, send } = dependencies;
  const { topicId, partitionIndex, leader, maxMessageBytes, copiesRecords } = await destinationOf(
    dependencies,
    key,
  );
  const log = copiesRecords ? logOf(key) : null;
  const { batch, count } = await buildDeadLetterBatch(letters, {
    key,
    topic: image().topicsById.get(key.topicId)?.name ?? key.topicId,
    source: log === null ? null : new SourceRecords(log, offload, maxMessageBytes),
    maxMessageBytes,
    timestampMs: clock.wallMs(),
  });
  await send(leader, { topicId, partitionIndex, batch });
  return count;
}

function lettersOf({ firstOffset, lastOffset, deliveryCount, cause }: DeadLetters): DeadLetter[] {
  const length = lastOffset - firstOffset + 1;
  return Array.from({ length }, (_, index) => ({
    offset: firstOffset + index,
    deliveryCount,
    cause,
  }));
}
