import { ClusterError } from "../client/errors.ts";
import {
  alignFlushTimers,
  allowWrites,
  COMMITS,
  describeCommit,
  DISCARD,
  failDisk,
  HEARTBEATS,
  isolateLeader,
  killLeader,
  partitionOf,
  RETRY_WAIT_MS,
  spareNextWrite,
  stopFollowers,
  WITHHOLD,
  WRITES,
} from "./steps.ts";
import type { HeldRequest } from "./target.ts";
import type { Scenario, ScenarioRun, Situation } from "./types.ts";

/** How long to wait for a commit. Clients commit automatically every 5 seconds. */
const COMMIT_WAIT_MS = 6_000;
/** Well beyond the 3 seconds after which a leader with a stalled disk resigns. */
const DISK_STALL_MS = 6_000;
const WRITE_WAIT_MS = 1_000;
/** About the time in which a follower restarts, and beyond the deadline of a typical synchronous call. */
const BELOW_MIN_ISR_MS = 4_000;
const FULL_DISK_MS = 2_000;
const FAILED_WRITE_COUNT = 2;
const REBALANCE_COUNT = 2;

/** Gives each definition the type `Scenario`, and keeps the names as a type. */
function defineScenarios<Name extends string>(scenarios: Readonly<Record<Name, Scenario>>) {
  return scenarios;
}

/** The built-in scenarios, in the order of a plan's first round. docs/guide/run.md says what each exposes. */
export const SCENARIOS = defineScenarios({
  "lost-ack": {
    apis: WRITES,
    needs: ["requests"],
    isBrief: true,
    isDefault: true,
    async play(run, write) {
      await run.failRequest(write, { action: "drop-response" });
      run.log(
        `Node ${write.leader} took a write to ${partitionOf(write)}, and disconnected before its response.`,
      );
      await spareNextWrite(run);
    },
  },

  "retriable-errors": {
    apis: WRITES,
    needs: ["requests"],
    isBrief: true,
    isDefault: true,
    async play(run, first) {
      const error = "NOT_LEADER_OR_FOLLOWER";
      let write: HeldRequest | null = first;
      for (let count = 1; write !== null; count += 1) {
        await run.failRequest(write, { action: "error", error });
        run.log(`Node ${write.leader} rejected a write to ${partitionOf(write)} with ${error}.`);
        await spareNextWrite(run);
        write = count < FAILED_WRITE_COUNT ? await run.next(WRITES, RETRY_WAIT_MS) : null;
      }
    },
  },

  "leader-move": {
    apis: WRITES,
    needs: ["admin"],
    isBrief: true,
    isDefault: true,
    async play(run, write) {
      const { topic, partition, leader, replicas } = write;
      if (replicas.length === 1) {
        run.log(`${partitionOf(write)} has no other replica that could become its leader.`);
        return;
      }
      await run.inject({ kind: "move-leader", topic, partition });
      run.log(
        `Node ${leader} handed over ${partitionOf(write)} while a write to it was on its way.`,
      );
      // The other partitions of the same call succeed at the same time, so that only a part of it fails.
      await run.release("held");
      await spareNextWrite(run);
    },
  },

  "unreplicated-tail": {
    apis: WRITES,
    needs: ["network", "processes"],
    isDefault: true,
    async play(run, write) {
      await isolateLeader(run, write);
      await killLeader(run, write);
      await run.inject({ kind: "heal" });
      await run.waitForFailover(write);
    },
  },

  "power-loss-all": {
    apis: WRITES,
    needs: ["power"],
    // Without fsync, no application can prevent this loss.
    isDefault: ({ profile }) => profile !== "kafka",
    async play(run, write) {
      await alignFlushTimers(run);
      await allowWrites(run, write);
      await run.inject({ kind: "power-off", nodes: ["all"] });
      run.log(`All nodes lost power after writes to ${partitionOf(write)}.`);
    },
  },

  "leader-crash": {
    apis: [...WRITES, "Fetch"],
    needs: ["processes"],
    isDefault: true,
    async play(run, request) {
      await run.allowTraffic(run.choose(20));
      await killLeader(run, request);
      await run.waitForFailover(request);
    },
  },

  // Kafka fails the writes that wait for replication when the ISR falls below its minimum, although it has
  // appended them (DelayedProduce), and rejects later ones until a follower is back (Partition.appendRecordsToLeader).
  "below-min-isr": {
    apis: WRITES,
    needs: ["requests"],
    isDefault: true,
    async play(run, first) {
      if (!first.isAcksAll) {
        run.log(
          `The writes to ${partitionOf(first)} do not wait for the ISR, so its size cannot fail them.`,
        );
        return;
      }
      await run.failRequest(first, {
        action: "error-after-effect",
        error: "NOT_ENOUGH_REPLICAS_AFTER_APPEND",
      });
      const endMs = run.elapsedMs() + BELOW_MIN_ISR_MS;
      for (
        let write;
        run.elapsedMs() < endMs &&
        (write = await run.next(WRITES, Math.ceil(endMs - run.elapsedMs()))) !== null;
      ) {
        await (write.isAcksAll
          ? run.failRequest(write, { action: "error", error: "NOT_ENOUGH_REPLICAS" })
          : run.release(write));
      }
      run.log(
        `Node ${first.leader} appended a write to ${partitionOf(first)} but failed it, and writes then lacked replicas for ${BELOW_MIN_ISR_MS} ms.`,
      );
    },
  },

  "isr-shrink-power-loss": {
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
  },

  "unclean-election": {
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
  },

  "zombie-leader": {
    apis: WRITES,
    needs: ["network"],
    async play(run, write) {
      await isolateLeader(run, write);
      await run.waitForFailover(write);
    },
  },

  "full-disk": {
    apis: WRITES,
    needs: ["disks"],
    async play(run, write) {
      await failDisk(run, write, { kind: "error", code: "ENOSPC" });
      run.log(`Node ${write.leader} had no disk space for ${partitionOf(write)}.`);
      await run.allowTraffic(FULL_DISK_MS);
    },
  },

  "slow-disk": {
    apis: WRITES,
    needs: ["disks"],
    async play(run, write) {
      await failDisk(run, write, { kind: "delay", ms: DISK_STALL_MS });
      run.log(
        `Node ${write.leader} took ${DISK_STALL_MS} ms for each write to ${partitionOf(write)}.`,
      );
      await run.allowTraffic(DISK_STALL_MS);
    },
  },

  "coordinator-failover": {
    apis: COMMITS,
    needs: ["requests", "processes"],
    isDefault: true,
    async play(run, commit) {
      const takesEffect = run.choose(2) === 0;
      if (takesEffect) await run.failRequest(commit, WITHHOLD);
      run.log(
        `Node ${commit.leader} ${takesEffect ? "applied" : "received"} ${describeCommit(commit)}, and did not respond.`,
      );
      await killLeader(run, commit);
      await run.allowTraffic();
      await run.waitForFailover(commit);
    },
  },

  "rebalance-storm": {
    apis: HEARTBEATS,
    needs: ["admin"],
    isDefault: true,
    async play(run, { groups: [group = ""] }) {
      await run.allowTraffic();
      for (let count = 0; count < REBALANCE_COUNT && !(await run.isCancelled()); count += 1) {
        try {
          await run.inject({ kind: "rebalance", group });
          run.log(`Group ${JSON.stringify(group)} rebalanced.`);
        } catch (error) {
          // The application's consumers may leave or hang at any time. That is not a failure of the cluster.
          if (!(error instanceof ClusterError) || error.code === "CLOSED") throw error;
          run.log(error.message);
          return;
        }
      }
    },
  },

  "rolling-restart": {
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
  },

  "application-restart": {
    apis: [...WRITES, "Fetch"],
    needs: ["application"],
    isDefault: ({ isService }) => isService,
    appliesTo: ({ isService }) => isService,
    async play(run, first) {
      // A held write exposes a shutdown that does not flush, but fetches are far more frequent.
      const write = first.api === "Produce" ? first : await run.next(WRITES, WRITE_WAIT_MS);
      await run.restartApplication(write ?? first);
    },
  },

  "application-crash": {
    apis: [...WRITES, ...COMMITS],
    needs: ["requests", "application"],
    isDefault: isKillable,
    appliesTo: ({ isService }) => isService,
    async play(run, first) {
      const request = await commitOrWrite(run, first);
      if (request === null) return;
      const isWrite = request.api === "Produce";
      if (!(await run.crashApplication(request, isWrite ? DISCARD : WITHHOLD))) return;
      run.log(
        isWrite
          ? `Just before the kill, the application sent a write to ${partitionOf(request)}, which never took effect.`
          : `Just before the kill, node ${request.leader} applied ${describeCommit(request)}, and withheld its response.`,
      );
    },
  },

  "application-crash-before-commit": {
    apis: COMMITS,
    needs: ["requests", "application"],
    isDefault: isKillable,
    appliesTo: ({ isService }) => isService,
    async play(run, commit) {
      if (!(await run.crashApplication(commit, DISCARD))) return;
      run.log(
        `Just before the kill, the application sent ${describeCommit(commit)}, which never took effect.`,
      );
    },
  },

  "application-freeze": {
    apis: ["OffsetCommit", "TxnOffsetCommit", ...HEARTBEATS],
    needs: ["admin", "application"],
    isDefault: ({ instanceCount }) => instanceCount > 1,
    appliesTo: ({ isService }) => isService,
    async play(run, request) {
      await run.freezeApplication(request);
    },
  },
});

/** The name of a built-in scenario: a sequence of faults that is known to lose or duplicate records. */
export type ScenarioName = keyof typeof SCENARIOS;

// The keys of an object literal are the ones that its type lists.
export const SCENARIO_NAMES = Object.keys(SCENARIOS) as readonly ScenarioName[];

/** Whether a scenario ends with a kill of the application, which a caller can therefore do itself. */
export function isCrashScenario(name: ScenarioName): boolean {
  return name === "application-crash" || name === "application-crash-before-commit";
}

function isKillable({ isService, survivesKill }: Situation): boolean {
  return isService && survivesKill;
}

/** Returns a held commit, or else a held write. A crash exposes more at a commit, but writes are far more frequent. */
async function commitOrWrite(run: ScenarioRun, first: HeldRequest): Promise<HeldRequest | null> {
  if (first.api !== "Produce") return first;
  if ((await run.absenceMs([...COMMITS, ...HEARTBEATS])) >= COMMIT_WAIT_MS) return first;
  return (await run.next(COMMITS, COMMIT_WAIT_MS)) ?? run.next(WRITES, RETRY_WAIT_MS);
}
