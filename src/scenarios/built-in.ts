import { ClusterError } from "../client/errors.ts";
import type { ScenarioName } from "./types.ts";
import { RECOVERY, type ScenarioRun, type Target } from "../cluster/supervisor/target-session.ts";

/** A sequence of faults. docs/guide/run.md says what each exposes. */
export interface Scenario {
  /** The APIs whose requests trigger the scenario. */
  readonly apis: readonly string[];
  /** Whether the scenario affects only single requests, so that the cluster needs no recovery. */
  readonly isRequestOnly?: true;
  /** Injects the faults. The triggering request is held until the scenario releases it. */
  readonly play: (run: ScenarioRun, target: Target) => Promise<void>;
}

const WRITES = ["Produce"];
const HEARTBEATS = ["Heartbeat", "ConsumerGroupHeartbeat"];
const COMMITS = ["OffsetCommit", "TxnOffsetCommit", "EndTxn"];

/** How long to wait for the retry of a failed write. Clients back off for less than a second at first. */
const RETRY_WAIT_MS = 3_000;
/** How long to wait for a commit. Clients commit automatically every 5 seconds. */
const COMMIT_WAIT_MS = 6_000;
/** How long a response is withheld so that a crash comes first. */
const WITHHOLD = { action: "delay-response", delayMs: 5_000 } as const;
/** Well beyond the 3 seconds after which a leader with a stalled disk resigns. */
const DISK_STALL_MS = 6_000;
const FULL_DISK_MS = 2_000;
const FAILED_WRITE_COUNT = 2;
const REBALANCE_COUNT = 3;

export const SCENARIOS: Readonly<Record<ScenarioName, Scenario>> = {
  "lost-ack": { apis: WRITES, isRequestOnly: true, play: lostAck },
  "retriable-errors": { apis: WRITES, isRequestOnly: true, play: retriableErrors },
  "unreplicated-tail": { apis: WRITES, play: unreplicatedTail },
  "leader-crash": { apis: [...WRITES, "Fetch"], play: leaderCrash },
  "power-loss-all": { apis: WRITES, play: powerLossAll },
  "isr-shrink-power-loss": { apis: WRITES, play: isrShrinkPowerLoss },
  "unclean-election": { apis: WRITES, play: uncleanElection },
  "zombie-leader": { apis: WRITES, play: zombieLeader },
  "full-disk": { apis: WRITES, play: fullDisk },
  "slow-disk": { apis: WRITES, play: slowDisk },
  "coordinator-failover": { apis: COMMITS, play: coordinatorFailover },
  "rebalance-storm": { apis: HEARTBEATS, isRequestOnly: true, play: rebalanceStorm },
  "rolling-restart": { apis: [...WRITES, "Fetch"], play: rollingRestart },
  "application-crash": {
    apis: [...WRITES, ...COMMITS],
    isRequestOnly: true,
    play: applicationCrash,
  },
};

async function lostAck(run: ScenarioRun, write: Target): Promise<void> {
  await run.failRequest(write, { action: "drop-response" });
  run.steps.push(
    `Node ${write.leader} took a write to ${write.name}, and disconnected before its response.`,
  );
  await spareNextWrite(run);
}

async function retriableErrors(run: ScenarioRun, first: Target): Promise<void> {
  const error = "NOT_LEADER_OR_FOLLOWER";
  let write: Target | null = first;
  for (let count = 1; write !== null; count += 1) {
    await run.failRequest(write, { action: "error", error });
    run.steps.push(`Node ${write.leader} rejected a write to ${write.name} with ${error}.`);
    await spareNextWrite(run);
    write = count < FAILED_WRITE_COUNT ? await run.next(WRITES, RETRY_WAIT_MS) : null;
  }
}

async function unreplicatedTail(run: ScenarioRun, write: Target): Promise<void> {
  await isolateLeader(run, write);
  await crash(run, write);
  await run.cluster.heal({});
  await run.waitForFailover(write);
}

async function leaderCrash(run: ScenarioRun, target: Target): Promise<void> {
  await run.allowTraffic(run.choose(20));
  await crash(run, target);
  await run.waitForFailover(target);
}

async function powerLossAll(run: ScenarioRun, write: Target): Promise<void> {
  await allowWrites(run, write);
  await run.cluster.powerOff({ nodes: ["all"] });
  run.steps.push(`All nodes lost power after writes to ${write.name}.`);
}

async function isrShrinkPowerLoss(run: ScenarioRun, write: Target): Promise<void> {
  await stopFollowers(run, write);
  await allowWrites(run, write);
  await run.cluster.powerOff({ nodes: [write.leader] });
  run.steps.push(`Node ${write.leader} lost power.`);
}

async function uncleanElection(run: ScenarioRun, write: Target): Promise<void> {
  const followers = await stopFollowers(run, write);
  await allowWrites(run, write);
  await crash(run, write);
  // The followers cannot serve yet if the old leader is needed for the controller quorum.
  await run.cluster.start({ nodes: followers, wait: false });
  await run.waitForFailover(write);
}

async function zombieLeader(run: ScenarioRun, write: Target): Promise<void> {
  await isolateLeader(run, write);
  await run.waitForFailover(write);
}

async function fullDisk(run: ScenarioRun, write: Target): Promise<void> {
  await run.failDisk(write, { kind: "error", code: "ENOSPC" });
  run.steps.push(`Node ${write.leader} had no disk space for ${write.name}.`);
  await run.allowTraffic(FULL_DISK_MS);
}

async function slowDisk(run: ScenarioRun, write: Target): Promise<void> {
  await run.failDisk(write, { kind: "delay", ms: DISK_STALL_MS });
  run.steps.push(`Node ${write.leader} took ${DISK_STALL_MS} ms for each write to ${write.name}.`);
  await run.allowTraffic(DISK_STALL_MS);
}

async function coordinatorFailover(run: ScenarioRun, commit: Target): Promise<void> {
  const takesEffect = run.choose(2) === 0;
  if (takesEffect) await run.failRequest(commit, WITHHOLD);
  run.steps.push(
    `Node ${commit.leader} ${takesEffect ? "applied" : "received"} ${describeCommit(commit)}, and did not respond.`,
  );
  await crash(run, commit);
  await run.allowTraffic();
  await run.waitForFailover(commit);
}

async function rebalanceStorm(run: ScenarioRun, { request }: Target): Promise<void> {
  const [group = ""] = request.groups;
  await run.allowTraffic();
  for (let count = 0; count < REBALANCE_COUNT && !run.isCancelled; count += 1) {
    try {
      await run.cluster.rebalance({ group });
      run.steps.push(`Group ${JSON.stringify(group)} rebalanced.`);
    } catch (error) {
      // The application's consumers may leave or hang at any time. That is not a failure of the cluster.
      if (!(error instanceof ClusterError) || error.code === "CLOSED") throw error;
      run.steps.push(error.message);
      return;
    }
  }
}

async function rollingRestart(run: ScenarioRun, { leader }: Target): Promise<void> {
  const ids = (await run.cluster.info({})).nodes.map(({ id }) => id);
  await run.allowTraffic();
  for (const id of [leader, ...ids.filter((each) => each !== leader)]) {
    await run.cluster.restart({ nodes: [id], ...RECOVERY });
    await run.cluster.waitUntilHealthy(RECOVERY);
    run.steps.push(`Node ${id} restarted.`);
    if (run.isCancelled) return;
  }
}

/** Ends at the moment at which the caller is to crash the application, which the supervisor cannot do. */
async function applicationCrash(run: ScenarioRun, first: Target): Promise<void> {
  // A crash after a commit exposes more than one after a write, but writes are far more frequent.
  const isCommit = ({ request }: Target): boolean => COMMITS.includes(request.api);
  const target = isCommit(first)
    ? first
    : ((await run.next(COMMITS, COMMIT_WAIT_MS)) ?? (await run.next(WRITES, RETRY_WAIT_MS)));
  if (target === null) return;
  await run.failRequest(target, WITHHOLD);
  run.recordApplicationCrash();
  const request = isCommit(target) ? describeCommit(target) : `a write to ${target.name}`;
  run.steps.push(`Node ${target.leader} applied ${request}, and withheld its response.`);
}

/**
 * Lets the next write succeed. Without this, consecutive faults would all hit the retries of one
 * record, and a correctly configured client would run out of them.
 */
async function spareNextWrite(run: ScenarioRun): Promise<void> {
  const write = await run.next(WRITES, RETRY_WAIT_MS);
  if (write !== null) run.release(write);
}

/** Lets the held write finish, however slow the machine is, and lets more writes follow it. */
async function allowWrites(run: ScenarioRun, write: Target): Promise<void> {
  await run.allowTrafficUntilServed(write);
  await run.allowTraffic(chooseWriteTimeMs(run));
}

/**
 * Returns how long the application may write before the fault: about one and a half seconds. That is
 * well within the leader's lease, and between two fsyncs of a topic with flush.ms=1000.
 */
function chooseWriteTimeMs(run: ScenarioRun): number {
  return 1_250 + run.choose(350);
}

/** Blocks the leader's traffic to the other nodes, and lets it take writes that it cannot replicate. */
async function isolateLeader(run: ScenarioRun, write: Target): Promise<void> {
  await run.cluster.isolate({ node: write.leader });
  run.steps.push(`Node ${write.leader}, the leader of ${write.name}, stopped replicating.`);
  // A write with acks=all cannot finish now.
  if (write.request.isAcksAll) await run.allowTraffic(chooseWriteTimeMs(run));
  else await allowWrites(run, write);
}

async function crash(run: ScenarioRun, { leader }: Target): Promise<void> {
  await run.cluster.kill({ nodes: [leader] });
  run.steps.push(`Node ${leader} crashed.`);
}

/**
 * Shrinks the ISR to the leader, and returns the followers' ids. They stop cleanly and one at a
 * time, so that each leaves the ISR while the controller quorum still exists.
 */
async function stopFollowers(run: ScenarioRun, write: Target): Promise<readonly number[]> {
  const followers = write.partition.replicas.filter((id) => id !== write.leader);
  for (const id of followers) {
    await run.cluster.stop({ nodes: [id] });
    run.steps.push(`Node ${id}, a follower of ${write.name}, stopped.`);
  }
  return followers;
}

function describeCommit({ request: { groups, transactionalIds } }: Target): string {
  return groups.length > 0
    ? `an offset commit of group ${JSON.stringify(groups[0])}`
    : `the end of a transaction of ${JSON.stringify(transactionalIds[0])}`;
}
