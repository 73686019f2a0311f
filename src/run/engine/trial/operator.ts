import { advanceOffset } from "../../../client/advance-offset.ts";
import type { CommittedOffset } from "../../../client/group-lag.ts";
import { SUPERVISOR_CLIENT_ID } from "../../../intercept/call.ts";
import type { Application } from "../../application/processes/application.ts";
import type { DeliveryTracker } from "../../application/delivery/tracker.ts";
import type { ObservedTraffic } from "../../../audit/checks/processes/process-traffic.ts";
import { clientOf, type TrialCluster } from "./trial-cluster.ts";
import type { LiveState } from "../phases/monitor.ts";
import type { Operator } from "../phases/recovery.ts";

interface OperatorDependencies {
  readonly application: Pick<Application, "whileStopped">;
  readonly tracker: Pick<DeliveryTracker, "deliveries" | "pauseFeed">;
  readonly state: Pick<LiveState, "append" | "traffic">;
  readonly notify: (sentence: string) => void;
}

export function operatorOf(
  cluster: TrialCluster,
  { application, tracker, state, notify }: OperatorDependencies,
): Operator {
  const whileStopped = <Result>(action: () => Promise<Result>): Promise<Result> => {
    tracker.pauseFeed(true);
    return application.whileStopped(action).finally(() => tracker.pauseFeed(false));
  };
  /** Moves the groups just past the input, unless that would skip other input too. */
  const skip: Operator["skip"] = async ({ input }) => {
    const { source, partitions, offsets, irregular } = tracker.deliveries;
    const topic = source?.topic ?? null;
    const partition = partitions[input];
    const offset = offsets[input];
    if (topic === null || partition === undefined || offset === undefined) return false;
    const position = { topic, partition, offset: offset + 1 };
    const groups = groupsBehind(state.traffic, position);
    if (groups.length === 0 || !irregular.canSkip(input)) return false;
    // The brokers do not record this client's requests, so no check takes its commit for the application's.
    const client = clientOf(cluster, SUPERVISOR_CLIENT_ID);
    try {
      return await whileStopped(async () => {
        // A group that was only slow to commit has got further at its shutdown, and must not read that again.
        for (const group of groups)
          if (!(await advanceOffset(client, group, position))) return false;
        state.append({ kind: "group-moved", input, groups });
        return true;
      });
    } finally {
      client.close();
    }
  };
  return {
    skip,
    clusterProblems: async () => (await cluster.owned.cluster.status()).problems,
    restart() {
      notify("The application stalled, and was restarted so that the other faults can be tested.");
      return whileStopped(() => Promise.resolve());
    },
  };
}

/** Returns the groups that read a topic, and have not reached this position in it. */
function groupsBehind({ groups, lags }: ObservedTraffic, position: CommittedOffset): string[] {
  const isAhead = ({ topic, partition, offset }: CommittedOffset): boolean =>
    topic === position.topic && partition === position.partition && offset >= position.offset;
  return [...groups.values()]
    .filter(
      ({ name, topics }) =>
        topics.has(position.topic) && lags.get(name)?.offsets.some(isAhead) !== true,
    )
    .map(({ name }) => name);
}
