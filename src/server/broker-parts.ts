import type { Partition } from "../replica/partition/partition.ts";
import type { LogManager } from "../storage/manager/log-manager.ts";
import type { GroupCoordinator } from "./group/coordinator.ts";
import { partitionCoordinatorLog } from "./coordinator/partition-log.ts";
import type { PublisherDependencies } from "./lifecycle/publisher.ts";

// How the parts of a broker look to each other; broker.ts puts them together.

/** The group coordinator, for whoever learns which partitions of its topic are led here. */
export function shardsOf(
  coordinator: GroupCoordinator,
): PublisherDependencies<Partition>["coordinator"] {
  return {
    onLeadership: (partitionIndex, leaderEpoch, partition) => {
      const load = (): void => {
        const log = partitionCoordinatorLog(partition);
        coordinator.onLeadership(partitionIndex, leaderEpoch, log);
      };
      // A shard ends with its log, and what it knew has to be read again.
      partition.setHealListener(() => {
        coordinator.onResignation(partitionIndex);
        load();
      });
      load();
    },
    onResignation: (partitionIndex) => coordinator.onResignation(partitionIndex),
  };
}

/** Of all that a log here knows, or -1. */
export function greatestProducerId(logs: LogManager): number {
  let greatest = -1;
  for (const log of logs.logsOnline()) greatest = Math.max(greatest, log.greatestProducerId);
  return greatest;
}
