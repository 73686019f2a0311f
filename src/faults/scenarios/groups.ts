// Scenarios that disturb consumer groups and coordinators.
import { SHARE_GROUP_STATE_TOPIC } from "../../protocol/topic-names.ts";
import {
  crashAndDiscard,
  holdOutput,
  NO_OUTPUT_HELD,
  OUTPUT_WAIT_MS,
  periodicCommit,
  waitForEarlyCommit,
} from "../steps/held-output.ts";
import {
  canMove,
  COMMITS,
  crashCoordinator,
  describeCommit,
  HEARTBEAT_MS,
  HEARTBEATS,
  isKillable,
  hasTopicFeedAndSink,
  partitionOf,
  rebalance,
  WRITE_WAIT_MS,
} from "../steps/steps.ts";
import type { HeldRequest } from "../model/fault-target.ts";
import type { Hold, Scenario, ScenarioRun } from "../model/types.ts";

const REBALANCE_COUNT = 2;
/**
 * The attempts to hold output during a rebalance. The later the hold begins, the less likely it is that an ordinary flush
 * waits for it, and hides that the revocation has none. But a held heartbeat may stop the output: by chance if a commit
 * queues up behind it, and always if the application sends it or commits between its records, as with KafkaJS.
 */
const REVOCATIONS = [revokeAtHeartbeat, revokeAtHeartbeat, revokeBehindOutput];
/** A member commits as soon as it loses its partitions, so this need only cover the reads of the offsets and the sinks. */
const REVOCATION_HOLD_MS = 3_000;
const LOADING_MS = 1_500;

type Revocation = [hasHeld: boolean, state: Awaited<ReturnType<typeof rebalance>>];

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
  // A pipeline gets revocation instead, and a service that may be killed gets group-events.
  isDefault: (situation) => !hasTopicFeedAndSink(situation) && !isKillable(situation),
  async play(run, { groups: [group = ""] }) {
    await run.allowTraffic();
    for (let count = 0; count < REBALANCE_COUNT && !(await run.isCancelled()); count += 1) {
      if ((await rebalance(run, group)) !== "stable") return;
    }
  },
};

export const REVOCATION: Scenario = {
  description:
    "The group rebalances two or three times, until its output has been held once. If a commit passes the output, it is discarded as the instance is killed.",
  estimatedMs: 12_000,
  stage: "restarting",
  apis: HEARTBEATS,
  needs: ["admin", "application"],
  isDefault: hasTopicFeedAndSink,
  isExplored: hasTopicFeedAndSink,
  appliesTo: hasTopicFeedAndSink,
  async play(run, { groups: [group = ""] }) {
    await run.allowTraffic();
    let hasHeld = false;
    for (const [count, revoke] of REVOCATIONS.entries()) {
      const needsHold: boolean = run.canHoldOutput && !hasHeld;
      if (count >= REBALANCE_COUNT && !needsHold) break;
      const [isHeld, state]: Revocation = needsHold
        ? await revoke(run, group)
        : [false, await rebalance(run, group)];
      hasHeld ||= isHeld;
      if (state !== "stable" || (await run.isCancelled())) break;
    }
    if (!hasHeld) run.skip(NO_OUTPUT_HELD, "rebalance-storm");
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
async function revokeAtHeartbeat(run: ScenarioRun, group: string): Promise<Revocation> {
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
  await news.end("release");
  return hold !== null && watchCommits(run, hold, REVOCATION_HOLD_MS);
}

/** Holds the output, and makes the group rebalance. The hold lasts until a heartbeat has brought the news. */
async function revokeBehindOutput(run: ScenarioRun, group: string): Promise<Revocation> {
  const hold = await holdOutput(run, OUTPUT_WAIT_MS);
  return await Promise.all([
    hold !== null && watchCommits(run, hold, HEARTBEAT_MS + REVOCATION_HOLD_MS),
    rebalance(run, group),
  ]);
}

/** Kills the instance if a commit passes its held output in time, and otherwise releases that. */
async function watchCommits(run: ScenarioRun, hold: Hold, timeoutMs: number): Promise<true> {
  try {
    const early = await waitForEarlyCommit(run, timeoutMs);
    if (early === null) run.log(hold.describe("release"));
    else await crashAndDiscard(run, hold, early);
    return true;
  } finally {
    await hold.end("release");
  }
}

/** Slows the successor's reads of the coordinator's log, so that each API responds as it does during a real load. */
async function moveToLoadingCoordinator(run: ScenarioRun, commit: HeldRequest): Promise<void> {
  if (!canMove(run, commit)) return;
  const {
    topic,
    partition,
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
  await run.inject(
    topic === SHARE_GROUP_STATE_TOPIC
      ? { kind: "move-leader", topic, partition }
      : { kind: "move-coordinator", ...(group === undefined ? { transactionalId } : { group }) },
  );
  run.log(
    `Node ${leader} handed over ${partitionOf(commit)} before ${describeCommit(commit)}, and its successor took ${LOADING_MS} ms to read it.`,
  );
  await run.allowTraffic(LOADING_MS);
}
