// Scenarios in which leaders move, and clients must find their successors.
import {
  canMove,
  FETCHES,
  killLeader,
  partitionOf,
  RETRY_WAIT_MS,
  spareNextWrite,
  writeOrFetch,
  WRITES,
} from "../steps/steps.ts";
import type { HeldRequest, PartitionLeader, PartitionReplicas } from "../model/fault-target.ts";
import type { Scenario, ScenarioRun } from "../model/types.ts";

/** The time between two moves, in which a client retries, so that they do not all hit one record. */
const SETTLE_MS = 300;
/** How long all other brokers lag, and then how long one of them still does. */
const LAG_MS = 1_000;

export const LEADER_MOVE: Scenario = {
  description: "The leader hands over the partition while a write is on its way.",
  estimatedMs: 500,
  apis: WRITES,
  needs: ["admin"],
  isBrief: true,
  isDefault: true,
  isQuick: true,
  async play(run, write) {
    if (!canMove(run, write)) return;
    const { topic, partition, leader } = write;
    await run.inject({ kind: "move-leader", topic, partition });
    run.log(`Node ${leader} handed over ${partitionOf(write)} while a write to it was on its way.`);
    // The other partitions of the same call succeed at the same time, so that only a part of it fails.
    await run.release("held");
    await spareNextWrite(run);
  },
};

export const LEADER_MOVE_UNDER_CONSUMER: Scenario = {
  description: "The leader hands over the partition while a fetch is on its way.",
  estimatedMs: 500,
  apis: FETCHES,
  needs: ["admin"],
  async play(run, fetch) {
    if (!canMove(run, fetch)) return;
    const { topic, partition, leader } = fetch;
    await run.inject({ kind: "move-leader", topic, partition });
    run.log(`Node ${leader} handed over ${partitionOf(fetch)} while a fetch was on its way.`);
    await run.allowTrafficUntilServed(fetch);
  },
};

export const LEADERS_MOVE_TOGETHER: Scenario = {
  description:
    "During a write, or else a fetch, all leaders move to one broker at once. During another, they all move away.",
  estimatedMs: 1_500,
  apis: [...WRITES, ...FETCHES],
  needs: ["admin"],
  async play(run, first) {
    const request = await writeOrFetch(run, first);
    if (request !== null) await moveLeadersTogether(run, request);
  },
};

export const LEADERS_MOVE_TOGETHER_UNDER_CONSUMER: Scenario = {
  description:
    "During a fetch, all leaders move to one broker at once. During another, they all move away.",
  estimatedMs: 1_500,
  apis: FETCHES,
  needs: ["admin"],
  play: moveLeadersTogether,
};

export const STALE_METADATA: Scenario = {
  description:
    "A leader moves, and the other brokers lag behind the metadata log and still report the former one.",
  estimatedMs: 2 * LAG_MS + 500,
  apis: [...WRITES, ...FETCHES],
  needs: ["admin", "requests"],
  async play(run, request) {
    if (!canMove(run, request)) return;
    const { topic, partition, leader } = request;
    await lagBehind(run, request, async () => {
      await run.inject({ kind: "move-leader", topic, partition });
      run.log(`Node ${leader} handed over ${partitionOf(request)}.`);
    });
  },
};

export const STALE_BROKER_LIST: Scenario = {
  description:
    "The leader crashes, and the other brokers lag behind the metadata log and still list it.",
  estimatedMs: 2 * LAG_MS + 4_000,
  apis: [...WRITES, ...FETCHES],
  needs: ["processes", "requests"],
  async play(run, request) {
    if (!canMove(run, request)) return;
    await lagBehind(run, request, async () => {
      await killLeader(run, request);
      await run.waitForFailover(request);
    });
  },
};

/** The first move makes a client merge its requests. The second fails all partitions of one request together. */
async function moveLeadersTogether(run: ScenarioRun, request: HeldRequest): Promise<void> {
  if (!canMove(run, request)) return;
  const others = request.replicas.filter((id) => id !== request.leader);
  const gatherer = others[run.choose(others.length)];
  const before = await run.partitions();
  await run.moveLeaders(movesOf(before, ({ isr }) => isr.find((id) => id === gatherer)));
  run.log(`All leaders moved to node ${gatherer} during a ${request.api} request.`);
  await run.allowTrafficUntilServed(request);
  await run.allowTraffic(SETTLE_MS);
  await run.next([request.api], RETRY_WAIT_MS);
  await run.moveLeaders(
    movesOf(await run.partitions(), ({ isr, leader }, index) => {
      const candidates = isr.filter((id) => id !== leader).toSorted((a, b) => a - b);
      return candidates[index % candidates.length];
    }),
  );
  run.log(`All leaders moved away from node ${gatherer}.`);
  await run.allowTraffic(SETTLE_MS);
  // Later scenarios would otherwise find a node without leaders.
  await run.moveLeaders(movesOf(before, ({ leader }) => leader ?? undefined));
  await run.allowTraffic(SETTLE_MS);
}

/** Pairs each partition with the leader that `choose` returns, if any. */
function movesOf(
  partitions: readonly PartitionReplicas[],
  choose: (partition: PartitionReplicas, index: number) => number | undefined,
): PartitionLeader[] {
  return partitions.flatMap((each, index) => {
    const leader = choose(each, index);
    return leader === undefined ? [] : { topic: each.topic, partition: each.partition, leader };
  });
}

/**
 * Keeps the other brokers from learning that `move` has replaced the request's leader. The successor catches up
 * first, so a client that has found it may then get older metadata again.
 */
async function lagBehind(
  run: ScenarioRun,
  request: HeldRequest,
  move: () => Promise<void>,
): Promise<void> {
  const { topic, partition, leader } = request;
  const others = (await run.nodeIds()).filter((id) => id !== leader);
  await run.lagMetadata(others);
  await move();
  const successor =
    (await run.partitions()).find((each) => each.topic === topic && each.partition === partition)
      ?.leader ?? null;
  if (successor === null) return;
  // A broker that has not applied its election is still a follower.
  const rejection = {
    topic,
    partition,
    node: successor,
    action: "error",
    error: "NOT_LEADER_OR_FOLLOWER",
  } as const;
  await run.failRequestsFor(LAG_MS, [
    { api: "Produce", ...rejection },
    { api: "Fetch", ...rejection },
  ]);
  await run.lagMetadata(others.filter((id) => id !== successor));
  await run.allowTraffic(LAG_MS);
  run.log(
    `Node ${successor} reported node ${leader} as the leader for ${LAG_MS} ms, and the other brokers for ${2 * LAG_MS} ms.`,
  );
}
