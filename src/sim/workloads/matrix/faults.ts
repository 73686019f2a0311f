import { type Random, randomBelow } from "../../../base/random.ts";
import { batchSizeBytes, completeBatchesBytes } from "../../../protocol/records/batch.ts";
import type { NewFaultRule } from "../../../storage/disk/fault-rules.ts";
import type { CellFault, CellFaultKind } from "../../../lab/matrix/cells.ts";
import type { Profile } from "../../../server/config/profiles.ts";
import { DISK_FULL, FSYNC_FAILS } from "../../cluster/disk-rules.ts";
import type { ClusterNode } from "../../cluster/node.ts";
import { TopicAdmin } from "../../cluster/topic-admin.ts";
import type { ClusterWorld } from "../../cluster/world.ts";

/** The node ids of the initial leader (L) and the two followers (F1, F2), in that order. */
export const BROKER_IDS = [1, 2, 3] as const;
/**
 * The node id of the dedicated controller. A broker can be partitioned from the other brokers and
 * still reach it.
 */
export const CONTROLLER_ID = 4;

/**
 * Duration of a fault that only a session timeout detects. It includes time to write to the new
 * leader.
 */
const SILENT_MS = 5_500;
/**
 * A leader resigns up to 4 s after its disk stalls. A producer may then wait for it for one more request
 * timeout (1.5 s), and needs time to write to the new leader.
 */
const SLOW_DISK_MS = 6_500;
/**
 * Delay of each write and fsync on a disk that is slow but usable. An ack can wait for six of them:
 * a segment write, a journal write and its fsync, each behind an earlier one. They must fit into the
 * second in which the scenario looks for acks.
 */
const SHORT_STALL_MS = 150;
/** Duration of a process crash, which is detected immediately (rule `fast-failure-detection`). */
const DEAD_MS = 2_000;
/** Time to write to the new leader after a planned handover. */
const HANDOVER_MS = 2_000;
/** With the kafka profile, the controller detects a crash only when the session expires. */
const CRASH_MS = { durable: DEAD_MS, kafka: SILENT_MS };
/**
 * Duration of an fsync failure. The controller waits for the failed replica before it elects
 * another (rule `best-log-election`).
 */
const FSYNC_ERROR_MS = { durable: 3_500, kafka: SILENT_MS };
/** How long the first replica to return runs alone: long enough to be elected, if it may be. */
const ALONE_MS = 7_000;

/**
 * How long replication is blocked before a bit flip. Shorter than replica.lag.time.max.ms, so the
 * ISR stays full.
 */
const UNREPLICATED_MS = 300;
/** Ample time for an in-sync follower to copy a batch. */
const REPLICATION_MS = 100;

/** The cluster and the topics that a fault is injected into. */
export interface Injection {
  readonly world: ClusterWorld;
  readonly random: Random;
  readonly profile: Profile;
  readonly topics: readonly string[];
}

/** Returns the nodes of the initial leader (L) and the two followers (F1, F2). */
export function replicasOf(world: ClusterWorld): readonly [ClusterNode, ClusterNode, ClusterNode] {
  const [leader, first, last] = BROKER_IDS;
  return [world.node(leader), world.node(first), world.node(last)];
}

/**
 * Injects a fault immediately. Resolves once it has lasted long enough to take effect and the nodes
 * are restarting or resumed. The caller heals network partitions.
 */
export function inject(
  { world, random, profile, topics }: Injection,
  fault: CellFault,
): Promise<void> {
  const [leader] = replicasOf(world);
  const stallMs = fault.variant === "long" ? 20_000 : SHORT_STALL_MS;
  const injectors: Record<CellFaultKind, () => Promise<void>> = {
    "leader-crash": () => stopAndRestart(world, leader, () => leader.kill(), CRASH_MS[profile]),
    "leader-power-loss": () => stopAndRestart(world, leader, () => leader.powerOff(), SILENT_MS),
    "crash-all": () => stopAndRestartAll(world, fault, random, (node) => node.kill()),
    "power-loss-all": () => stopAndRestartAll(world, fault, random, (node) => node.powerOff()),
    "zombie-leader": () => partition(world, leader),
    "leader-pause": () => pause(world, leader),
    // With the kafka profile, the leader exits.
    "full-disk": () =>
      applyDiskFaults(world, leader, DISK_FULL, CRASH_MS[profile]).then(() => void leader.start()),
    "fsync-error": () => failSyncs(world, leader, FSYNC_ERROR_MS[profile]),
    "slow-disk": () => applyDiskFaults(world, leader, slow(stallMs), SLOW_DISK_MS),
    "bit-flip": () => flipBits(world, fault, topics),
    "leader-move": () => moveLeadership(world, topics),
    "leader-shutdown": () => stopAndRestart(world, leader, () => leader.stop(), HANDOVER_MS),
  };
  return injectors[fault.kind]();
}

/** Makes F1 the preferred leader of every topic, and requests its election. */
async function moveLeadership(world: ClusterWorld, topics: readonly string[]): Promise<void> {
  const [, first] = replicasOf(world);
  const admin = new TopicAdmin(world, "operator");
  await Promise.all(
    topics.map((topic) => admin.makeLeader({ topic, partitionIndex: 0 }, first.id)),
  );
  await world.sleep(HANDOVER_MS);
}

async function stopAndRestart(
  world: ClusterWorld,
  node: ClusterNode,
  end: () => Promise<void> | void,
  ms: number,
): Promise<void> {
  await end();
  await world.sleep(ms);
  void node.start();
}

/**
 * Stops all nodes at the same instant, then restarts them. In some variants one follower returns
 * long before the rest.
 */
async function stopAndRestartAll(
  world: ClusterWorld,
  { variant }: CellFault,
  random: Random,
  end: (node: ClusterNode) => void,
): Promise<void> {
  for (const node of world.nodes) end(node);
  const [, first, last] = replicasOf(world);
  const alone =
    variant === "only the freshest follower returns"
      ? first
      : variant === "only the stalest follower returns"
        ? last
        : null;
  if (alone !== null) {
    void world.node(CONTROLLER_ID).start();
    void alone.start();
    await world.sleep(ALONE_MS);
  }
  // Start the controller first: a broker that connects to a powered-off machine waits for seconds,
  // and would miss the election.
  void world.node(CONTROLLER_ID).start();
  await Promise.all(
    world.brokers.map(async (broker) => {
      await world.sleep(randomBelow(random, 50));
      void broker.start();
    }),
  );
}

/** Isolates a node from all other nodes. Clients can still reach it. */
async function partition(world: ClusterWorld, node: ClusterNode): Promise<void> {
  world.isolate(node);
  await world.sleep(SILENT_MS);
}

/**
 * Freezes a whole machine, including its network stack, so that lost packets are not retransmitted.
 */
async function pause(world: ClusterWorld, node: ClusterNode): Promise<void> {
  const { process } = node;
  process?.gate.close();
  world.isolate(node);
  await world.sleep(SILENT_MS);
  process?.gate.open();
}

async function applyDiskFaults(
  world: ClusterWorld,
  { process }: ClusterNode,
  rules: readonly NewFaultRule[],
  ms: number,
): Promise<void> {
  process?.faults.setRules(rules);
  await world.sleep(ms);
  process?.faults.setRules([]);
}

/**
 * Fails fsyncs, then reboots the machine, which discards the pages that the kernel could not write
 * (rule `fsync-failure-is-final`).
 */
async function failSyncs(world: ClusterWorld, node: ClusterNode, ms: number): Promise<void> {
  await applyDiskFaults(world, node, FSYNC_FAILS, ms);
  node.powerOff();
  await world.sleep(100);
  void node.start();
}

/**
 * Flips one bit per topic on the leader's disk, in a recent batch or in one that is not yet
 * replicated.
 */
async function flipBits(
  world: ClusterWorld,
  { variant }: CellFault,
  topics: readonly string[],
): Promise<void> {
  const [leader, ...followers] = replicasOf(world);
  const isAlone = variant === "not replicated";
  if (isAlone) {
    world.rpc.links.partition([[leader.machine], followers.map(({ machine }) => machine)]);
    await world.sleep(UNREPLICATED_MS);
    // Drop the data in flight, which would otherwise arrive after the partition heals.
    for (const { machine } of followers) world.rpc.breakConnections(leader.machine, machine);
  }
  const flips = [];
  for (const topic of topics) flips.push(await prepareFlip(leader, topic, isAlone ? 1 : 0.8));
  // The batch may have been appended a moment ago. The followers must have it before it is corrupted.
  if (!isAlone) await world.sleep(REPLICATION_MS);
  for (const flip of flips) await flip();
  if (isAlone) world.rpc.links.healAll();
  await world.sleep(DEAD_MS);
}

/**
 * Selects a batch, and returns a function that corrupts it directly on the disk, whether or not it
 * is fsynced. A `fraction` of 0 selects the first batch, and 1 the last.
 */
async function prepareFlip(
  { disk, options }: ClusterNode,
  topic: string,
  fraction: number,
): Promise<() => Promise<void>> {
  const file = await disk
    .process()
    .open(`${options.logDirectory}/${topic}-0/00000000000000000000.log`);
  const bytes = Buffer.alloc(await file.size());
  await file.read(bytes, 0);
  const positions: number[] = [];
  const end = completeBatchesBytes(bytes);
  for (let at = 0; at < end; at += batchSizeBytes(bytes, at)) positions.push(at);
  const batch = positions[Math.floor((positions.length - 1) * fraction)] ?? 0;
  // Flip a bit in the records, so that the length and offset fields stay intact.
  const at = batch + batchSizeBytes(bytes, batch) - 1;
  return async () => {
    await file.writev([Buffer.of((bytes[at] ?? 0) ^ 1)], at);
    await file.close();
  };
}

function slow(ms: number): readonly NewFaultRule[] {
  return [{ operations: ["writev", "datasync"], times: Infinity, fault: { kind: "delay", ms } }];
}
