// Scenarios that disturb consumer groups and coordinators.
import {
  canMove,
  COMMITS,
  crashCoordinator,
  describeCommit,
  forServices,
  HEARTBEATS,
  partitionOf,
  rebalance,
} from "../steps.ts";
import type { HeldRequest } from "../target.ts";
import type { Scenario, ScenarioRun } from "../types.ts";

const REBALANCE_COUNT = 2;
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
  apis: HEARTBEATS,
  needs: ["admin"],
  isDefault: true,
  async play(run, { groups: [group = ""] }) {
    await run.allowTraffic();
    for (let count = 0; count < REBALANCE_COUNT && !(await run.isCancelled()); count += 1) {
      if (!(await rebalance(run, group))) return;
    }
  },
};

export const COORDINATOR_LOADING: Scenario = {
  description:
    "The group coordinator moves during an offset commit, and its successor is slow to load the offsets.",
  estimatedMs: LOADING_MS + 1_000,
  apis: ["OffsetCommit", "TxnOffsetCommit"],
  needs: ["admin", "disks"],
  isDefault: forServices,
  play: moveToLoadingCoordinator,
};

export const TRANSACTION_COORDINATOR_LOADING: Scenario = {
  ...COORDINATOR_LOADING,
  description:
    "The transaction coordinator moves at the end of a transaction, and its successor is slow to load the transactions.",
  apis: ["EndTxn"],
};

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
