import { type Random, randomBelow } from "../../../base/random.ts";
import { batchSizeBytes, completeBatchesBytes } from "../../../protocol/records/batch.ts";
import type { NewFaultRule } from "../../../storage/disk/fault-rules.ts";
import type { Fault } from "../../../lab/matrix/cells.ts";
import { BROKEN, FULL } from "../../cluster/faults.ts";
import type { ClusterNode } from "../../cluster/node.ts";
import type { ClusterWorld } from "../../cluster/world.ts";

/** The node ids of L, F1 and F2. */
export const BROKER_IDS = [1, 2, 3] as const;
/** The controller is a node of its own, so that a broker can be cut off from the other brokers and still reach it. */
export const CONTROLLER_ID = 4;

/** Longer than a broker's session, so that who is silent is missed; and time for others to write. */
const SILENT_MS = 5_500;
/**
 * A leader resigns up to 4 s after its disk stalls. A producer may then wait for it for one more request
 * timeout (1.5 s), and needs time to write to the new leader.
 */
const SLOW_DISK_MS = 6_500;
/** A death is found out at once (R16). */
const DEAD_MS = 2_000;
/** So is a failed directory, whose owner is waited for a while (R11). */
const FAILED_MS = 3_500;
/** Until a stale replica that is back alone leads, if it may. */
const ALONE_MS = 7_000;

/** Shorter than a follower may lag. */
const UNREPLICATED_MS = 300;

export interface Injection {
  readonly world: ClusterWorld;
  readonly random: Random;
  readonly topics: readonly string[];
}

/** L, F1 and F2. */
export function replicasOf(world: ClusterWorld): readonly [ClusterNode, ClusterNode, ClusterNode] {
  const [leader, first, last] = BROKER_IDS;
  return [world.node(leader), world.node(first), world.node(last)];
}

/** Brings a fault on, at once; resolves when it has lasted long enough to be seen, and what it needs is undone. */
export function inject({ world, random, topics }: Injection, fault: Fault): Promise<void> {
  const [leader] = replicasOf(world);
  switch (fault.kind) {
    case "kill-leader":
      return away(world, leader, () => leader.kill(), DEAD_MS);
    case "power-leader":
      return away(world, leader, () => leader.cutPower(), SILENT_MS);
    case "kill-all":
      return allAway(world, fault, random, (node) => node.kill());
    case "power-all":
      return allAway(world, fault, random, (node) => node.cutPower());
    case "partition-leader":
      return partition(world, leader);
    case "pause-leader":
      return pause(world, leader);
    case "disk-full":
      return disturb(world, leader, FULL, DEAD_MS);
    case "fsync-error":
      return failSyncs(world, leader);
    case "slow-disk":
      return disturb(world, leader, slow(fault.course === "long" ? 20_000 : 300), SLOW_DISK_MS);
    case "bit-flip":
      return flipBits(world, fault, topics);
  }
}

async function away(
  world: ClusterWorld,
  node: ClusterNode,
  end: () => void,
  ms: number,
): Promise<void> {
  end();
  await world.sleep(ms);
  void node.start();
}

/** All at the same moment; some may be back long before the others. */
async function allAway(
  world: ClusterWorld,
  { course }: Fault,
  random: Random,
  end: (node: ClusterNode) => void,
): Promise<void> {
  for (const node of world.nodes) end(node);
  const [, first, last] = replicasOf(world);
  const alone = course === "just F1 returns" ? first : course === "just F2 returns" ? last : null;
  if (alone !== null) {
    void world.node(CONTROLLER_ID).start();
    void alone.start();
    await world.sleep(ALONE_MS);
  }
  // The controller first: whoever asks a machine without power waits for seconds, and is not back in time.
  void world.node(CONTROLLER_ID).start();
  await Promise.all(
    world.brokers.map(async (broker) => {
      await world.sleep(randomBelow(random, 50));
      void broker.start();
    }),
  );
}

/** From all other nodes; clients still reach it. */
async function partition(world: ClusterWorld, node: ClusterNode): Promise<void> {
  world.isolate(node);
  await world.sleep(SILENT_MS);
}

/** The whole machine: what it had sent and was lost on the way is not sent again. */
async function pause(world: ClusterWorld, node: ClusterNode): Promise<void> {
  const { process } = node;
  process?.gate.shut();
  world.isolate(node);
  await world.sleep(SILENT_MS);
  process?.gate.open();
}

async function disturb(
  world: ClusterWorld,
  { process }: ClusterNode,
  rules: readonly NewFaultRule[],
  ms: number,
): Promise<void> {
  process?.faults.setRules(rules);
  await world.sleep(ms);
  process?.faults.setRules([]);
}

/** What a kernel could not write is gone, and the machine is started anew (R9). */
async function failSyncs(world: ClusterWorld, node: ClusterNode): Promise<void> {
  await disturb(world, node, BROKEN, FAILED_MS);
  node.cutPower();
  await world.sleep(100);
  void node.start();
}

/** Of each topic, one bit of a batch that is on L's disk: a late one, or one that L has alone. */
async function flipBits(
  world: ClusterWorld,
  { course }: Fault,
  topics: readonly string[],
): Promise<void> {
  const [leader, ...followers] = replicasOf(world);
  const isAlone = course === "not replicated";
  if (isAlone) {
    world.rpc.links.partition([[leader.machine], followers.map(({ machine }) => machine)]);
    await world.sleep(UNREPLICATED_MS);
    // What is still on its way would arrive later.
    for (const { machine } of followers) world.rpc.breakConnections(leader.machine, machine);
  }
  for (const topic of topics) await flipBit(leader, topic, isAlone ? 1 : 0.8);
  if (isAlone) world.rpc.links.mendAll();
  await world.sleep(DEAD_MS);
}

/** Under the process, as the disk would: whether the bytes are synced or not. */
async function flipBit(
  { disk, options }: ClusterNode,
  topic: string,
  place: number,
): Promise<void> {
  const file = await disk
    .process()
    .open(`${options.logDirectory}/${topic}-0/00000000000000000000.log`);
  const bytes = Buffer.alloc(await file.size());
  await file.read(bytes, 0);
  const positions: number[] = [];
  const end = completeBatchesBytes(bytes);
  for (let at = 0; at < end; at += batchSizeBytes(bytes, at)) positions.push(at);
  const batch = positions[Math.floor((positions.length - 1) * place)] ?? 0;
  // Within its records: lengths and offsets stay as they are.
  const at = batch + batchSizeBytes(bytes, batch) - 1;
  await file.writev([Buffer.of((bytes[at] ?? 0) ^ 1)], at);
  await file.close();
}

function slow(ms: number): readonly NewFaultRule[] {
  return [{ operations: ["writev", "datasync"], times: Infinity, fault: { kind: "delay", ms } }];
}
