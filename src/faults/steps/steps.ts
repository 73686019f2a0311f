// Steps that several scenarios share.
import { ClusterError } from "../../client/errors.ts";
import { GROUP_METADATA_TOPIC, SHARE_GROUP_STATE_TOPIC } from "../../protocol/topic-names.ts";
import type { DiskFailure } from "../model/disk-faults.ts";
import type { HeldRequest, InjectOptions, TriggerApi } from "../model/fault-target.ts";
import type { ScenarioRun, Situation } from "../model/types.ts";

export const WRITES: readonly TriggerApi[] = ["Produce"];
export const FETCHES: readonly TriggerApi[] = ["Fetch"];
export const COMMITS: readonly TriggerApi[] = ["OffsetCommit", "TxnOffsetCommit", "EndTxn"];

/** How long to wait for the retry of a failed write. Clients back off for less than a second at first. */
export const RETRY_WAIT_MS = 3_000;
/** How long to wait for a commit. Clients commit automatically every 5 seconds. */
export const COMMIT_WAIT_MS = 6_000;
/** How long to wait for the commit of a group member that sends no writes. Kafka Streams commits every 30 seconds. */
export const SLOW_COMMIT_WAIT_MS = 35_000;
/** How long requests stay held after SIGTERM. An instance that does not flush exits in that time. */
export const FLUSH_DELAY_MS = 500;
/** How long to wait for a write if a fetch would do as well. */
export const WRITE_WAIT_MS = 1_000;
/** Lets a request take effect, and withholds its response for long enough that a crash comes first. */
export const WITHHOLD = { action: "delay-response", delayMs: 5_000 } as const;
/** Keeps a request from taking effect, without a sign that would make its client send it again. */
export const DISCARD = { action: "blackhole" } as const;
/** The max time until the offsets and the sinks are read again while an instance is frozen. It ends within a session timeout. */
export const FROZEN_READ_MS = 4_000;
/** The default time that a test's client gets to turn to the successor of a node that stays down. */
export const CLIENT_FAILOVER_MS = 90_000;
/** The interval of most clients' heartbeats. No client's default is more than twice as long. */
export const HEARTBEAT_MS = 3_000;
export const HEARTBEATS: readonly TriggerApi[] = ["Heartbeat", "ConsumerGroupHeartbeat"];

/** Returns a request's partition as `TOPIC-PARTITION`. */
export function partitionOf({
  topic,
  partition,
}: Pick<HeldRequest, "topic" | "partition">): string {
  return `${topic}-${partition}`;
}

export function describeCommit({ groups, transactionalIds, topic }: HeldRequest): string {
  return groups.length > 0
    ? `an ${topic === SHARE_GROUP_STATE_TOPIC ? "acknowledgement" : "offset commit"} of group ${JSON.stringify(groups[0])}`
    : `the end of a transaction of ${JSON.stringify(transactionalIds[0])}`;
}

/**
 * Lets the next write succeed. Without this, consecutive faults would all hit the retries of one
 * record, and a correctly configured client would run out of them.
 */
export async function spareNextWrite(run: ScenarioRun): Promise<void> {
  const write = await run.next(WRITES, RETRY_WAIT_MS);
  if (write !== null) await run.release(write);
}

/**
 * Keeps writes held until every replica of a topic with flush.ms=1000 has fsynced. Their timers then start
 * together. Otherwise, at any moment, one of them may have just fsynced everything, which hides the loss.
 */
export function alignFlushTimers(run: ScenarioRun): Promise<void> {
  return run.wait(1_100);
}

/** Lets the held write finish, however slow the machine is, and lets more writes follow it. */
export async function allowWrites(run: ScenarioRun, write: HeldRequest): Promise<void> {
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
export async function isolateLeader(run: ScenarioRun, write: HeldRequest): Promise<void> {
  await run.inject({ kind: "isolate", node: write.leader });
  run.log(`Node ${write.leader}, the leader of ${partitionOf(write)}, stopped replicating.`);
  // A write with acks=all cannot finish now.
  if (write.isAcksAll) await run.allowTraffic(chooseWriteTimeMs(run));
  else await allowWrites(run, write);
}

/** Makes a group rebalance, and resolves with its state afterwards. An empty group has not rebalanced, so that is not logged. */
export async function rebalance(
  run: ScenarioRun,
  group: string,
  options: InjectOptions = {},
): Promise<"stable" | "unstable" | "empty"> {
  try {
    await run.inject({ kind: "rebalance", group }, options);
    run.log(`Group ${JSON.stringify(group)} rebalanced.`);
    return "stable";
  } catch (error) {
    // The application's consumers may leave or hang at any time. That is not a failure of the cluster.
    if (!(error instanceof ClusterError) || error.code === "CLOSED") throw error;
    if (error.code === "NOT_FOUND" || error.code === "INVALID_STATE") return "empty";
    run.log(error.message);
    return "unstable";
  }
}

export async function killLeader(run: ScenarioRun, { leader }: HeldRequest): Promise<void> {
  await run.inject({ kind: "kill", nodes: [leader] });
  run.log(`Node ${leader} crashed.`);
}

/**
 * Shrinks the ISR to the leader, and returns the followers' ids. They stop cleanly and one at a
 * time, so that each leaves the ISR while the controller quorum still exists.
 */
export async function stopFollowers(
  run: ScenarioRun,
  write: HeldRequest,
): Promise<readonly number[]> {
  const followers = write.replicas.filter((id) => id !== write.leader);
  for (const id of followers) {
    await run.inject({ kind: "stop", nodes: [id] });
    run.log(`Node ${id}, a follower of ${partitionOf(write)}, stopped.`);
  }
  return followers;
}

/** Injects a fault into the leader's writes to the partition, and lets requests proceed until it has hit. */
export async function failDisk(
  run: ScenarioRun,
  write: HeldRequest,
  fault: DiskFailure,
): Promise<void> {
  const path = `${partitionOf(write)}/*.log`;
  await run.inject({
    kind: "disk-fault",
    node: write.leader,
    fault,
    operation: "writev",
    path,
    sticky: true,
  });
  await run.allowTrafficUntilDiskFails();
}

/** Limits a scenario to services. A command is not restarted, and may end after a few requests. */
export function forServices({ isService }: Situation): boolean {
  return isService;
}

/** Limits a scenario to services that may exit at any moment, because their source can deliver its input again. */
export function isKillable({ survivesKill }: Situation): boolean {
  return survivesKill;
}

/** Whether the run supplies input, and sees it arrive. */
export function isFed({ hasFeed, sink }: Situation): boolean {
  return hasFeed && sink !== null;
}

/** Whether the run can compare the application's commits with its output. */
export function hasTopicFeedAndSink({ hasTopicFeed, sink }: Situation): boolean {
  return hasTopicFeed && sink !== null;
}

/** Returns whether the request's partition can get another leader, and logs it if not. */
export function canMove(run: ScenarioRun, request: HeldRequest): boolean {
  if (request.replicas.length > 1) return true;
  run.skip(`${partitionOf(request)} has no other replica that could become its leader.`);
  return false;
}

/** Returns whether the size of the ISR can fail a write, and logs it if not. */
export function waitsForIsr(run: ScenarioRun, write: HeldRequest): boolean {
  if (write.isAcksAll) return true;
  run.skip(
    `The writes to ${partitionOf(write)} do not wait for the ISR, so its size cannot fail them.`,
  );
  return false;
}

/**
 * Returns the retriable error that a write gets while its partition cannot take it. Stopping the followers of three nodes
 * would end the controller quorum too, so an outage injects the error (Partition.appendRecordsToLeader).
 */
export function outageErrorOf({ isAcksAll }: HeldRequest) {
  return isAcksAll ? "NOT_ENOUGH_REPLICAS" : "NOT_LEADER_OR_FOLLOWER";
}

/** Makes a node the coordinator of groups, if it has a replica of all offsets. */
export async function attractCoordinators(
  run: ScenarioRun,
  groups: readonly string[],
  to: number,
): Promise<void> {
  const offsets = (await run.overview()).topics.find(({ name }) => name === GROUP_METADATA_TOPIC);
  const canCoordinate = offsets?.replicas.every((ids) => ids.includes(to)) === true;
  for (const group of canCoordinate ? groups : [])
    await run.inject({ kind: "move-coordinator", group, to });
}

/** Kills the coordinator before it responds to a commit. The seed decides whether the commit has taken effect. */
export async function crashCoordinator(run: ScenarioRun, commit: HeldRequest): Promise<void> {
  // A share group has two coordinators, which then crash together.
  if (commit.topic === SHARE_GROUP_STATE_TOPIC)
    await attractCoordinators(run, commit.groups, commit.leader);
  const takesEffect = run.choose(2) === 0;
  if (takesEffect) await run.failRequest(commit, WITHHOLD);
  run.log(
    `Node ${commit.leader} ${takesEffect ? "applied" : "received"} ${describeCommit(commit)}, and did not respond.`,
  );
  await killLeader(run, commit);
}

/** Returns a held write or acknowledgement, or else a held fetch. The former expose more, but an idle consumer fetches far more often. */
export async function writeOrFetch(
  run: ScenarioRun,
  first: HeldRequest,
): Promise<HeldRequest | null> {
  if (first.api === "Produce") return first;
  return (await run.next([...WRITES, "ShareAcknowledge"], WRITE_WAIT_MS)) ?? run.next(FETCHES);
}
