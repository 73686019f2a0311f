// Scenarios that disturb consumer groups and coordinators.
import { crashAndDiscard, holdOutput, periodicCommit, waitForEarlyCommit } from "../held-output.ts";
import {
  canMove,
  COMMITS,
  crashCoordinator,
  describeCommit,
  HEARTBEATS,
  isPipeline,
  partitionOf,
  rebalance,
  WRITE_WAIT_MS,
} from "../steps.ts";
import type { HeldRequest } from "../target.ts";
import type { Hold, Scenario, ScenarioRun } from "../types.ts";

const REBALANCE_COUNT = 2;
/** A commit may queue up behind the held heartbeat, and block the application before it writes. */
const MAX_HOLD_ATTEMPTS = 4;
/** The interval of most clients' heartbeats. No client's default is more than twice as long. */
const HEARTBEAT_MS = 3_000;
/** A member commits as soon as it loses its partitions, so this need only cover the reads of the offsets and the sinks. */
const REVOCATION_HOLD_MS = 3_000;
const LOADING_MS = 1_500;

export const COORDINATOR_FAILOVER: Scenario = {
  description: "The coordinator crashes during an offset commit or the end of a transaction.",
  estimatedMs: 5_000,
  apis: COMMITS,
  needs: ["requests", "processes"],
  // A service gets coordinator-stays-down instead.
  isDefault: ({ isService }) => !isService,
  async play(run, commit) {
    await crashCoordinator(run, commit);
    await run.allowTraffic();
    await run.waitForFailover(commit);
  },
};

export const REBALANCE_STORM: Scenario = {
  description: "The consumer group rebalances twice in a row.",
  estimatedMs: 7_000,
  stage: "restarting",
  apis: HEARTBEATS,
  needs: ["admin"],
  // A pipeline gets revocation instead.
  isDefault: (situation) => !isPipeline(situation),
  async play(run, { groups: [group = ""] }) {
    await run.allowTraffic();
    for (let count = 0; count < REBALANCE_COUNT && !(await run.isCancelled()); count += 1) {
      if (!(await rebalance(run, group))) return;
    }
  },
};

export const REVOCATION: Scenario = {
  description:
    "The group rebalances two to four times, until its output has been held once. If a commit passes the output, it is discarded as the instance is killed.",
  estimatedMs: 12_000,
  stage: "restarting",
  apis: HEARTBEATS,
  needs: ["admin", "application"],
  isDefault: isPipeline,
  isExplored: isPipeline,
  appliesTo: isPipeline,
  async play(run, { groups: [group = ""] }) {
    await run.allowTraffic();
    let [count, needsHold] = [0, run.canHoldOutput];
    for (; count < REBALANCE_COUNT || (needsHold && count < MAX_HOLD_ATTEMPTS); count += 1) {
      const [hasHeld, isStable] = needsHold
        ? await revoke(run, group)
        : [true, await rebalance(run, group)];
      if (!isStable || (await run.isCancelled())) return;
      needsHold = !hasHeld;
    }
    if (needsHold) run.log("No output came that could be held.");
  },
};

export const COORDINATOR_LOADING: Scenario = {
  description:
    "The group coordinator moves during an offset commit, and its successor is slow to load the offsets.",
  estimatedMs: LOADING_MS + 1_000,
  apis: ["OffsetCommit", "TxnOffsetCommit"],
  needs: ["admin", "disks"],
  play: moveToLoadingCoordinator,
};

export const TRANSACTION_COORDINATOR_LOADING: Scenario = {
  ...COORDINATOR_LOADING,
  description:
    "The transaction coordinator moves at the end of a transaction, and its successor is slow to load the transactions.",
  apis: ["EndTxn"],
};

/** Makes the group rebalance, and holds the output from just before a member learns of it. */
async function revoke(
  run: ScenarioRun,
  group: string,
): Promise<[hasHeld: boolean, isStable: boolean]> {
  const commit = await periodicCommit(run);
  const pause = commit && (await run.keepHeld(commit));
  // The wait for a heartbeat begins first, so that the rebalance does not release it.
  return await Promise.all([revokeAfter(run, pause), rebalance(run, group)]);
}

/** The commit stays held until the heartbeat with the news is due. That usually waits behind it on one connection. */
async function revokeAfter(run: ScenarioRun, commit: Hold | null): Promise<boolean> {
  const overtaking = await run.next(HEARTBEATS, HEARTBEAT_MS);
  await commit?.end("release");
  const heartbeat = overtaking ?? (await run.next(HEARTBEATS, HEARTBEAT_MS));
  if (heartbeat === null) return run.allowTraffic().then(() => false);
  const news = await run.keepHeld(heartbeat);
  const hold = await holdOutput(run, WRITE_WAIT_MS);
  try {
    await news.end("release");
    if (hold === null) return false;
    const early = await waitForEarlyCommit(run, REVOCATION_HOLD_MS);
    if (early === null) run.log(hold.describe("release"));
    else await crashAndDiscard(run, hold, early);
    return true;
  } finally {
    await hold?.end("release");
  }
}

/** Slows the successor's reads of the coordinator's log, so that each API responds as it does during a real load. */
async function moveToLoadingCoordinator(run: ScenarioRun, commit: HeldRequest): Promise<void> {
  if (!canMove(run, commit)) return;
  const {
    leader,
    replicas,
    groups: [group],
    transactionalIds: [transactionalId],
  } = commit;
  const slowRead = {
    fault: { kind: "delay", ms: LOADING_MS },
    operation: "read",
    path: `${partitionOf(commit)}/*.log`,
    sticky: true,
  } as const;
  for (const node of replicas.filter((id) => id !== leader))
    await run.inject({ kind: "disk-fault", node, ...slowRead });
  await run.inject({
    kind: "move-coordinator",
    ...(group === undefined ? { transactionalId } : { group }),
  });
  run.log(
    `Node ${leader} handed over ${partitionOf(commit)} before ${describeCommit(commit)}, and its successor took ${LOADING_MS} ms to read it.`,
  );
  await run.allowTraffic(LOADING_MS);
}
