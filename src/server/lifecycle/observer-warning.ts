import type { Logger } from "../../base/logger.ts";
import type { TimerQueue } from "../../base/timer-queue.ts";
import { NEW_CLUSTER_REMEDY } from "../../raft/bootstrap/form-quorum.ts";
import { isSameReplica, type ReplicaKey } from "../../raft/core/voters.ts";
import type { QuorumDescription, RaftClient } from "../../raft/raft-client.ts";
import type { AutoJoin } from "./auto-join.ts";

export interface ObserverWarningDependencies {
  readonly raft: Pick<RaftClient, "quorum">;
  readonly autoJoin: Pick<AutoJoin, "isJoining"> | null;
  readonly timers: TimerQueue;
  readonly logger: Logger;
}

/** Time before the first warning. A starting node has normally found the leader by then. */
const FIRST_WARNING_MS = 5_000;
const WARNING_INTERVAL_MS = 30_000;

/**
 * Warns periodically while this controller is not a voter although its config expects it to be one,
 * until `timers` is closed. The quorum then tolerates fewer failures than its operator believes.
 */
export function warnWhileObserver(
  { raft, autoJoin, timers, logger }: ObserverWarningDependencies,
  self: ReplicaKey,
): void {
  const check = (): void => {
    timers.after(WARNING_INTERVAL_MS, check);
    const { quorum } = raft;
    if (quorum.voters.some((voter) => isSameReplica(voter, self))) return;
    logger.warn(
      { directoryId: self.directoryId, voterIds: quorum.voters.map(({ nodeId }) => nodeId) },
      `This node is an observer and cannot vote. ${adviceFor(quorum, autoJoin?.isJoining === true)}`,
    );
  };
  timers.after(FIRST_WARNING_MS, check);
}

function adviceFor({ leaderId }: QuorumDescription, isJoining: boolean): string {
  if (leaderId === null) {
    return (
      "It finds no active controller: start a majority of the voters with their data. If too many " +
      `disks are lost for that, the quorum cannot recover: ${NEW_CLUSTER_REMEDY}`
    );
  }
  if (isJoining) {
    return "It is joining the quorum, which needs a majority of the voters. Keep the other controllers running.";
  }
  return (
    "It is in controller.quorum.voters, but will not join the quorum by itself. Restart it with " +
    "controller.quorum.auto.join.enable=true, or change the voters with kafka-metadata-quorum."
  );
}
