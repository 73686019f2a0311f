import { advanceOffset } from "../../client/advance-offset.ts";
import type { CommittedOffset } from "../../client/group-lag.ts";
import { SUPERVISOR_CLIENT_ID } from "../../intercept/call.ts";
import type { Application } from "../application/processes/application.ts";
import type { DeliveryTracker } from "../application/delivery/tracker.ts";
import type { Block } from "../checks/liveness/types.ts";
import type { Traffic } from "../checks/traffic.ts";
import { clientOf, type TrialCluster } from "./trial-cluster.ts";
import type { LiveState } from "./phases/monitor.ts";

/**
 * Returns what an operator would do about a blocked application: stop it, move its groups just past the input, and start
 * it again. That resolves with false if it is not possible, or would skip other input too.
 */
export function operatorOf(
  cluster: TrialCluster,
  application: Pick<Application, "whileStopped">,
  tracker: Pick<DeliveryTracker, "deliveries" | "pauseFeed">,
  state: Pick<LiveState, "append" | "traffic">,
): (block: Block) => Promise<boolean> {
  return async ({ input }) => {
    const { source, partitions, offsets, irregular } = tracker.deliveries;
    const [topic, partition, offset] = [source?.topic ?? null, partitions[input], offsets[input]];
    if (topic === null || partition === undefined || offset === undefined) return false;
    const position = { topic, partition, offset: offset + 1 };
    const groups = groupsBehind(state.traffic, position);
    if (groups.length === 0 || !irregular.canSkip(input)) return false;
    // The brokers do not record this client's requests, so no check takes its commit for the application's.
    const client = clientOf(cluster, SUPERVISOR_CLIENT_ID);
    tracker.pauseFeed(true);
    try {
      return await application.whileStopped(async () => {
        // A group that was only slow to commit has got further at its shutdown, and must not read that again.
        for (const group of groups)
          if (!(await advanceOffset(client, group, position))) return false;
        state.append({ kind: "group-moved", input, groups });
        return true;
      });
    } finally {
      tracker.pauseFeed(false);
      client.close();
    }
  };
}

/** Returns the groups that read a topic, and have not reached this position in it. */
function groupsBehind({ groups, lags }: Traffic, position: CommittedOffset): string[] {
  const isAhead = ({ topic, partition, offset }: CommittedOffset): boolean =>
    topic === position.topic && partition === position.partition && offset >= position.offset;
  return [...groups.values()]
    .filter(
      ({ name, topics }) =>
        topics.has(position.topic) && lags.get(name)?.offsets?.some(isAhead) !== true,
    )
    .map(({ name }) => name);
}
