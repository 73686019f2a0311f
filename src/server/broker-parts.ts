import type { Partition } from "../replica/partition/partition.ts";
import type { LogManager } from "../storage/manager/log-manager.ts";
import type { GroupCoordinator } from "./group/coordinator.ts";
import { partitionCoordinatorLog } from "./coordinator/partition-log.ts";
import type { PublisherDependencies } from "./lifecycle/publisher.ts";

// Adapters between the components that broker.ts wires together.

/**
 * Adapts the group coordinator to the metadata publisher, which reports leadership changes of
 * `__consumer_offsets` partitions.
 */
export function coordinatorLeadershipListener(
  coordinator: GroupCoordinator,
): PublisherDependencies<Partition>["coordinator"] {
  return {
    onLeadership: (partitionIndex, leaderEpoch, partition) => {
      const load = (): void => {
        const log = partitionCoordinatorLog(partition);
        coordinator.onLeadership(partitionIndex, leaderEpoch, log);
      };
      // A shard stops when its log fails. Once the disk has recovered, reload it from the log.
      partition.setRecoveryListener(() => {
        coordinator.onResignation(partitionIndex);
        load();
      });
      load();
    },
    onResignation: (partitionIndex) => coordinator.onResignation(partitionIndex),
  };
}

/** Returns the highest producer id in any online log, or -1 if there is none. */
export function maxProducerId(logs: LogManager): number {
  let max = -1;
  for (const log of logs.logsOnline()) max = Math.max(max, log.maxProducerId);
  return max;
}
