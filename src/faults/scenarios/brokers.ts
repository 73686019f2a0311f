// Scenarios in which nodes crash, lose power or are isolated, and return within seconds.
import {
  alignFlushTimers,
  allowWrites,
  canMove,
  isolateLeader,
  killLeader,
  partitionOf,
  stopFollowers,
  WRITES,
} from "../steps/steps.ts";
import type { HeldRequest } from "../model/fault-target.ts";
import type { Scenario, ScenarioRun, Situation } from "../model/types.ts";

export const UNREPLICATED_TAIL: Scenario = {
  description: "Replication stalls, the leader takes more writes, and then it crashes.",
  estimatedMs: 6_000,
  apis: WRITES,
  needs: ["network", "processes"],
  isDefault: true,
  isQuick: true,
  async play(run, first) {
    const write = await awayFromCoordinators(run, first);
    if (write === null) return;
    await isolateLeader(run, write);
    await killLeader(run, write);
    await run.inject({ kind: "heal" });
    await run.waitForFailover(write);
  },
};

export const POWER_LOSS_ALL: Scenario = {
  description: "All nodes lose power at once.",
  estimatedMs: 7_000,
  apis: WRITES,
  needs: ["power"],
  isDefault: hasFsync,
  isExplored: hasFsync,
  async play(run, write) {
    const { topics } = await run.overview();
    // Only without an fsync for each write does time leave more in the page cache.
    if (topics.every(({ fsyncsEachWrite }) => fsyncsEachWrite)) {
      await run.allowTrafficUntilServed(write);
    } else {
      await alignFlushTimers(run);
      await allowWrites(run, write);
    }
    await run.inject({ kind: "power-off", nodes: ["all"] });
    run.log(`All nodes lost power after writes to ${partitionOf(write)}.`);
  },
};

export const LEADER_CRASH: Scenario = {
  description: "The leader crashes, and restarts after the failover.",
  estimatedMs: 4_000,
  apis: [...WRITES, "Fetch"],
  needs: ["processes"],
  // A service gets the scenarios in which the leader stays down instead.
  isDefault: ({ isService }) => !isService,
  isQuick: true,
  async play(run, request) {
    await run.allowTraffic(run.choose(20));
    await killLeader(run, request);
    await run.waitForFailover(request);
  },
};

export const ISR_SHRINK_POWER_LOSS: Scenario = {
  description: "The followers stop, the leader takes writes alone, and then it loses power.",
  estimatedMs: 8_000,
  apis: WRITES,
  needs: ["processes", "power"],
  isDefaultForTopic: ({ replicationFactor, minInsyncReplicas, flushMessages }) =>
    replicationFactor > 1 && minInsyncReplicas === 1 && flushMessages !== 1,
  async play(run, write) {
    await stopFollowers(run, write);
    await allowWrites(run, write);
    await run.inject({ kind: "power-off", nodes: [write.leader] });
    run.log(`Node ${write.leader} lost power.`);
  },
};

export const UNCLEAN_ELECTION: Scenario = {
  description:
    "The followers stop, the leader takes writes alone and crashes, and the followers return first.",
  estimatedMs: 10_000,
  apis: WRITES,
  needs: ["processes"],
  isDefaultForTopic: ({ replicationFactor, isUncleanElectionEnabled }) =>
    replicationFactor > 1 && isUncleanElectionEnabled,
  async play(run, write) {
    const followers = await stopFollowers(run, write);
    await allowWrites(run, write);
    await killLeader(run, write);
    // The followers cannot serve yet if the old leader is needed for the controller quorum.
    if (followers.length > 0) await run.inject({ kind: "start", nodes: followers, wait: false });
    await run.waitForFailover(write);
  },
};

export const ZOMBIE_LEADER: Scenario = {
  description:
    "The leader is isolated from the other nodes until it is replaced. Clients still reach it.",
  estimatedMs: 6_000,
  apis: WRITES,
  needs: ["network"],
  async play(run, first) {
    if (!canMove(run, first)) return;
    const write = await awayFromCoordinators(run, first);
    if (write === null) return;
    await isolateLeader(run, write);
    await run.waitForFailover(write);
  },
};

export const ROLLING_RESTART: Scenario = {
  description: "Each node shuts down cleanly and restarts, one after another.",
  estimatedMs: 8_000,
  apis: [...WRITES, "Fetch"],
  needs: ["processes"],
  async play(run, { leader }) {
    const others = (await run.nodeIds()).filter((id) => id !== leader);
    await run.allowTraffic();
    for (const id of [leader, ...others]) {
      await run.inject({ kind: "restart", nodes: [id] });
      await run.waitUntilHealthy();
      run.log(`Node ${id} restarted.`);
      if (await run.isCancelled()) return;
    }
  },
};

/** Without fsync, no application can prevent the loss of records when all nodes lose power. */
function hasFsync({ profile }: Situation): boolean {
  return profile !== "kafka";
}

/**
 * Moves the partition of a write to a node that coordinates no group, if necessary, and resolves with a write to that node,
 * or with null if none comes. A coordinator that fails together with the leader also fails the commits of the lost records'
 * input, which is then delivered again and hides the loss.
 */
async function awayFromCoordinators(
  run: ScenarioRun,
  write: HeldRequest,
): Promise<HeldRequest | null> {
  // A test without a sink may send no second write, and an overlapping step would take the move for the fault.
  if (write.isAcksAll || run.output === null) return write;
  const { topic, partition, leader, replicas } = write;
  const { coordinatorIds } = await run.overview();
  const to = replicas.find((id) => !coordinatorIds.includes(id));
  if (to === undefined || !coordinatorIds.includes(leader)) return write;
  await run.inject({ kind: "move-leader", topic, partition, to });
  await run.release("held");
  return run.next(WRITES, undefined, { topic, partition });
}
