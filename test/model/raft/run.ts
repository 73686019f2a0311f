import { must } from "../../../src/base/assert.ts";
import { type Random, randomBelow } from "../../../src/base/random.ts";
import { ModelCluster, type NodeFactory, Violation } from "./cluster.ts";

export interface RunOptions {
  readonly seed: number;
  readonly voterCount: number;
  readonly observerCount: number;
  /** Duration of the fault injection phase. */
  readonly faultsMs: number;
}

export interface RunReport {
  readonly traceHash: number;
  /** Number of committed client commands, not counting control batches. */
  readonly committedCount: number;
  readonly faultCount: number;
  readonly elections: number;
  readonly truncations: number;
  readonly resignations: number;
  readonly snapshotsTaken: number;
  readonly snapshotsLoaded: number;
  readonly voterChanges: number;
}

/** Time allowed for the cluster to converge after the faults stop. */
const CONVERGENCE_MS = 20_000;

/** After the faults, clients keep proposing until this many commands are committed. */
const MIN_COMMANDS = 200;
const MIN_FAULTS = 3;

/**
 * Runs one seed: a fault phase, then a quiet phase. Throws if an invariant is violated or the
 * cluster does not converge.
 */
export function runModel(newNode: NodeFactory, options: RunOptions): RunReport {
  const cluster = new ModelCluster(newNode, options);
  try {
    return run(cluster, options);
  } catch (error) {
    if (error instanceof Error) {
      error.message += `\nseed ${options.seed}, ${options.voterCount} voters`;
      if (process.env["TRACE"] !== undefined) error.message += `\n${cluster.trace.join("\n")}`;
    }
    throw error;
  }
}

function run(cluster: ModelCluster, { seed, voterCount, faultsMs }: RunOptions): RunReport {
  const { queue } = cluster;
  const random = cluster.random.fork("faults");
  // With three or five voters, one replica may lose its disk permanently.
  const wipedAtMs = seed % 3 === 0 && voterCount > 1 ? randomBelow(random, faultsMs) : Infinity;
  let isWiped = false;
  for (const replica of cluster.replicas) cluster.start(replica);
  let faultCount = 0;
  let faultAtMs = randomBelow(random, 3_000);
  const { committed } = cluster.checks;
  while (queue.nowMs < faultsMs) {
    queue.runUntil(queue.nowMs + 1 + randomBelow(random, 120));
    cluster.propose();
    if (randomBelow(random, 10) === 0) cluster.changeVoters(random);
    if (randomBelow(random, 8) === 0) anyOf(cluster, random).process?.takeSnapshot();
    if (!isWiped && queue.nowMs >= wipedAtMs) {
      const replica = anyOf(cluster, random);
      isWiped = cluster.canLose(replica);
      if (isWiped) cluster.wipe(replica);
    }
    if (queue.nowMs < faultAtMs) continue;
    faultCount += 1;
    injectFault(cluster, random);
    faultAtMs = queue.nowMs + randomBelow(random, 2_500);
  }
  cluster.areFaultsOver = true;
  cluster.heal();
  cluster.lossPerMille = cluster.doublePerMille = cluster.latePerMille = 0;
  for (const replica of cluster.replicas) {
    replica.stalledUntilMs = 0;
    cluster.start(replica);
  }
  const committedBefore = committed.endOffset;
  queue.runUntil(queue.nowMs + CONVERGENCE_MS);
  if (cluster.propose() !== 1) throw new Violation("progress", "there is not exactly one leader");
  while (committed.commandCount < MIN_COMMANDS) {
    queue.runUntil(queue.nowMs + 100);
    cluster.propose();
    if (queue.nowMs > 3 * faultsMs)
      throw new Violation("progress", "too few commands were committed in time");
  }
  queue.runUntil(queue.nowMs + 2_000);
  const disagreement = cluster.disagreement();
  if (disagreement !== null) throw new Violation("progress", disagreement);
  if (committed.endOffset <= committedBefore) {
    throw new Violation("progress", "nothing was committed after the faults");
  }
  if (faultCount < MIN_FAULTS)
    throw new Violation("faults", `only ${faultCount} faults were injected`);
  return {
    traceHash: cluster.traceHash,
    committedCount: committed.commandCount,
    faultCount,
    ...cluster.counts,
  };
}

type Fault = (cluster: ModelCluster, random: Random) => void;

const FAULTS: readonly Fault[] = [
  (cluster, random) => cluster.kill(anyOf(cluster, random)),
  (cluster, random) => cluster.losePower(anyOf(cluster, random)),
  (cluster, random) => cluster.losePower(leaderOf(cluster) ?? anyOf(cluster, random)),
  (cluster) => cluster.replicas.forEach((replica) => cluster.losePower(replica)),
  // A fast reboot.
  (cluster, random) => {
    const replica = anyOf(cluster, random);
    cluster.losePower(replica);
    cluster.start(replica);
  },
  startAll,
  startAll,
  startAll,
  (cluster, random) => cluster.pause(anyOf(cluster, random), randomBelow(random, 6_000)),
  (cluster, random) => {
    const leader = leaderOf(cluster);
    if (leader !== null) cluster.pause(leader, randomBelow(random, 6_000));
  },
  (cluster, random) => cluster.stallDisk(anyOf(cluster, random), randomBelow(random, 6_000)),
  (cluster, random) => {
    const leader = leaderOf(cluster);
    if (leader !== null) cluster.stallDisk(leader, randomBelow(random, 12_000));
  },
  (cluster, random) => cluster.blockLink(anyOf(cluster, random).key, anyOf(cluster, random).key),
  // An asymmetric partition: the leader can only send, or only receive.
  (cluster, random) => {
    const leader = leaderOf(cluster);
    if (leader === null) return;
    const blocksIncoming = randomBelow(random, 2) === 0;
    for (const { key } of cluster.replicas) {
      if (blocksIncoming) cluster.blockLink(key, leader.key);
      else cluster.blockLink(leader.key, key);
    }
  },
  // A voter change that reaches at most one other replica, and so may be truncated later.
  (cluster, random) => {
    const leader = leaderOf(cluster);
    if (leader === null) return;
    const reached = anyOf(cluster, random);
    for (const replica of cluster.replicas) {
      if (replica !== reached) cluster.blockLink(leader.key, replica.key);
    }
    for (let count = 0; count < 3; count += 1) cluster.changeVoters(random);
  },
  // A random network partition.
  (cluster, random) => {
    const isHere = cluster.replicas.map(() => randomBelow(random, 2) === 0);
    for (const [index, from] of cluster.replicas.entries()) {
      for (const [otherIndex, to] of cluster.replicas.entries()) {
        if (isHere[index] !== isHere[otherIndex]) cluster.blockLink(from.key, to.key);
      }
    }
  },
  // A ring: each node reaches only its neighbours.
  (cluster) => {
    const { replicas } = cluster;
    const reach = Math.floor(replicas.length / 4) + 1;
    for (const [index, from] of replicas.entries()) {
      for (const [otherIndex, to] of replicas.entries()) {
        const distance = Math.abs(index - otherIndex);
        if (Math.min(distance, replicas.length - distance) > reach)
          cluster.blockLink(from.key, to.key);
      }
    }
  },
  // The leader can send but not receive, and its successor is killed as soon as it is elected.
  (cluster) => {
    const leader = leaderOf(cluster);
    if (leader === null) return;
    for (const { key } of cluster.replicas) cluster.blockLink(key, leader.key);
    killNextLeader(cluster, leader.process?.node.epoch ?? 0, 4_000);
  },
  heal,
  heal,
  heal,
  heal,
  (cluster, random) => {
    cluster.lossPerMille = randomBelow(random, 300);
    cluster.doublePerMille = randomBelow(random, 200);
    cluster.latePerMille = randomBelow(random, 200);
  },
  (cluster) => {
    const leader = leaderOf(cluster);
    if (leader !== null) cluster.resign(leader);
  },
];

function injectFault(cluster: ModelCluster, random: Random): void {
  must(FAULTS[randomBelow(random, FAULTS.length)], "No such fault")(cluster, random);
}

function killNextLeader(cluster: ModelCluster, epoch: number, forMs: number): void {
  if (forMs <= 0 || cluster.areFaultsOver) return;
  const leader = leaderOf(cluster);
  if (leader !== null && (leader.process?.node.epoch ?? 0) > epoch) cluster.kill(leader);
  else cluster.queue.after(20, () => killNextLeader(cluster, epoch, forMs - 20));
}

function startAll(cluster: ModelCluster): void {
  for (const replica of cluster.replicas) cluster.start(replica);
}

function heal(cluster: ModelCluster): void {
  cluster.heal();
}

function anyOf(cluster: ModelCluster, random: Random) {
  return must(cluster.replicas[randomBelow(random, cluster.replicas.length)], "No such replica");
}

/**
 * Returns the leader with the highest epoch. It may already have been replaced without knowing it.
 */
function leaderOf(cluster: ModelCluster) {
  const leaders = cluster.live.filter(({ process }) => process?.node.role === "leader");
  leaders.sort((a, b) => (b.process?.node.epoch ?? 0) - (a.process?.node.epoch ?? 0));
  return leaders[0] ?? null;
}
