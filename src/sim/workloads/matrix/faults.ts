import { type Random, randomBelow } from "../../../base/random.ts";
import type { NewFaultRule } from "../../../storage/disk/fault-rules.ts";
import { batchSizeBytes, completeBatchesBytes } from "../../../protocol/records/batch.ts";
import type { ClusterNode } from "../../cluster/node.ts";
import type { Fault } from "../../../lab/matrix/cells.ts";
import { CONTROLLER_ID, type MatrixCluster } from "./cluster.ts";

/** Longer than a broker's session, so that who is silent is missed; and time for others to write. */
const SILENT_MS = 5_500;
/** A death is found out at once (R16). */
const DEAD_MS = 2_000;
/** So is a failed directory, whose owner is waited for a while (R11). */
const FAILED_MS = 3_500;
/** Until a stale replica that is back alone leads, if it may. */
const ALONE_MS = 7_000;

/** Shorter than a follower may lag. */
const UNREPLICATED_MS = 300;

const NO_ROOM: readonly NewFaultRule[] = [
  {
    operations: ["create", "writev"],
    times: Infinity,
    fault: { kind: "error", code: "ENOSPC" },
  },
];
const NO_SYNC: readonly NewFaultRule[] = [
  { operations: ["datasync"], times: Infinity, fault: { kind: "error", code: "EIO" } },
];

export interface Injection {
  readonly cluster: MatrixCluster;
  readonly random: Random;
  readonly topics: readonly string[];
}

/** Brings a fault on, at once; resolves when it has lasted long enough to be seen, and what it needs is undone. */
export function inject({ cluster, random, topics }: Injection, fault: Fault): Promise<void> {
  const [leader] = cluster.brokers;
  switch (fault.kind) {
    case "kill-leader":
      return away(cluster, leader, () => leader.kill(), DEAD_MS);
    case "power-leader":
      return away(cluster, leader, () => leader.cutPower(), SILENT_MS);
    case "kill-all":
      return allAway(cluster, fault, random, (node) => node.kill());
    case "power-all":
      return allAway(cluster, fault, random, (node) => node.cutPower());
    case "partition-leader":
      return partition(cluster, leader);
    case "pause-leader":
      return pause(cluster, leader);
    case "disk-full":
      return disturb(cluster, leader, NO_ROOM, DEAD_MS);
    case "fsync-error":
      return failSyncs(cluster, leader);
    case "slow-disk":
      return disturb(cluster, leader, slow(fault.course === "long" ? 20_000 : 300), SILENT_MS);
    case "bit-flip":
      return flipBits(cluster, fault, topics);
  }
}

async function away(
  cluster: MatrixCluster,
  node: ClusterNode,
  end: () => void,
  ms: number,
): Promise<void> {
  end();
  await cluster.sleep(ms);
  void node.start();
}

/** All at the same moment; some may be back long before the others. */
async function allAway(
  cluster: MatrixCluster,
  { course }: Fault,
  random: Random,
  end: (node: ClusterNode) => void,
): Promise<void> {
  for (const node of cluster.nodes) end(node);
  const [, first, last] = cluster.brokers;
  const alone = course === "just F1 returns" ? first : course === "just F2 returns" ? last : null;
  if (alone !== null) {
    void cluster.node(CONTROLLER_ID).start();
    void alone.start();
    await cluster.sleep(ALONE_MS);
  }
  // The controller first: whoever asks a machine without power waits for seconds, and is not back in time.
  void cluster.node(CONTROLLER_ID).start();
  await Promise.all(
    cluster.brokers.map(async (broker) => {
      await cluster.sleep(randomBelow(random, 50));
      void broker.start();
    }),
  );
}

/** From all other nodes; clients still reach it. */
async function partition(cluster: MatrixCluster, node: ClusterNode): Promise<void> {
  cluster.isolate(node);
  await cluster.sleep(SILENT_MS);
}

/** The whole machine: what it had sent and was lost on the way is not sent again. */
async function pause(cluster: MatrixCluster, node: ClusterNode): Promise<void> {
  const { process } = node;
  process?.gate.shut();
  cluster.isolate(node);
  await cluster.sleep(SILENT_MS);
  process?.gate.open();
}

async function disturb(
  cluster: MatrixCluster,
  { process }: ClusterNode,
  rules: readonly NewFaultRule[],
  ms: number,
): Promise<void> {
  process?.faults.setRules(rules);
  await cluster.sleep(ms);
  process?.faults.setRules([]);
}

/** What a kernel could not write is gone, and the machine is started anew (R9). */
async function failSyncs(cluster: MatrixCluster, node: ClusterNode): Promise<void> {
  await disturb(cluster, node, NO_SYNC, FAILED_MS);
  node.cutPower();
  await cluster.sleep(100);
  void node.start();
}

/** Of each topic, one bit of a batch that is on L's disk: a late one, or one that L has alone. */
async function flipBits(
  cluster: MatrixCluster,
  { course }: Fault,
  topics: readonly string[],
): Promise<void> {
  const [leader, ...followers] = cluster.brokers;
  const isAlone = course === "not replicated";
  if (isAlone) {
    cluster.rpc.links.partition([[leader.machine], followers.map(({ machine }) => machine)]);
    await cluster.sleep(UNREPLICATED_MS);
    // What is still on its way would arrive later.
    for (const { machine } of followers) cluster.rpc.breakConnections(leader.machine, machine);
  }
  for (const topic of topics) await flipBit(leader, topic, isAlone ? 1 : 0.8);
  if (isAlone) cluster.rpc.links.mendAll();
  await cluster.sleep(DEAD_MS);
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
