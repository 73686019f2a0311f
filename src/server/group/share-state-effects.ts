import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import { mapInSlices } from "../../base/time-slice.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { EffectOrigin } from "../coordinator/core.ts";
import type { SharePartitionKey, SharePersister } from "../share/contract.ts";
import type { GroupCommand } from "./shard/commands.ts";
import { type PartitionKey, partitionIndexOf, topicIdOf } from "./shard/partition-keys.ts";
import type { StateOperation } from "./shard/share-group.ts";

export interface StateEffectDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly sharePersister: Pick<SharePersister, "initialize" | "delete">;
}

/** Makes an operation's calls to the share coordinator, and reports their outcome to its shard. */
export async function runStateOperation(
  { clock, logger, sharePersister }: StateEffectDependencies,
  operation: StateOperation,
  origin: EffectOrigin<GroupCommand>,
): Promise<void> {
  const { groupId, change } = operation;
  // The signal ends the calls when this coordinator resigns. A deletion has no epoch that could fence it,
  // so a retry would remove the state that the next coordinator has created.
  const { signal } = origin;
  const attempt = async (key: PartitionKey, call: (key: SharePartitionKey) => Promise<void>) => {
    try {
      await call({ groupId, topicId: topicIdOf(key), partitionIndex: partitionIndexOf(key) });
      return [key, null] as const;
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      return [key, error] as const;
    }
  };
  const results = await (change.kind === "delete"
    ? mapInSlices(clock, change.partitions, (key) =>
        attempt(key, (partition) => sharePersister.delete(partition, signal)),
      )
    : mapInSlices(clock, [...change.startOffsets], ([key, startOffset]) =>
        attempt(key, (partition) =>
          sharePersister.initialize(
            partition,
            { stateEpoch: change.stateEpoch, startOffset },
            signal,
          ),
        ),
      ));
  const [partition, error] = results.find(([, error]) => error !== null) ?? [];
  if (error !== undefined && !signal.aborted) {
    logger.warn(
      { groupId, partition, error },
      `Failed to ${change.kind} the state of a share partition`,
    );
  }
  origin.enqueue({ kind: "shareStateChanged", groupId, operation, outcome: new Map(results) });
}
