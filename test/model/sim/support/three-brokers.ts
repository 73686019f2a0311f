import { expect } from "vitest";
import { must } from "../../../../src/base/assert.ts";
import { SeededRandom } from "../../../../src/base/random.ts";
import { batchRecordCount } from "../../../../src/protocol/records/batch.ts";
import { buildBatch } from "../../../../src/protocol/records/batch-builder.ts";
import { LeaderPartition } from "../../../../src/replica/partition/leader-partition.ts";
import { isInSync, until } from "../../../../src/sim/cluster/convergence.ts";
import type { ClusterNode } from "../../../../src/sim/cluster/node.ts";
import type { ClusterWorld } from "../../../../src/sim/cluster/world.ts";
import type { Log } from "../../../../src/storage/log/log.ts";
import { PARTITION, runScript, threeNodes } from "./three-nodes.ts";

/** Runs the script on brokers 1 to 3, which have a separate controller. */
export async function run(
  config: Record<string, string>,
  script: (world: ClusterWorld) => Promise<void>,
  isElrEnabled = true,
  retentionCheckMs = 500,
): Promise<void> {
  const random = new SeededRandom("local loss");
  const world = threeNodes(random, {
    nodes: [1, 2, 3, 4].map((id) => ({ nodeId: id, isBroker: id < 4, isController: id === 4 })),
    hasSecondDisk: false,
    isElrEnabled,
    mayLogErrors: true,
    mayLose: config["unclean.leader.election.enable"] === "true",
    topics: [{ name: PARTITION.topic, partitionCount: 1, replicationFactor: 3, config }],
    config: {
      "log.flush.interval.messages": "1",
      "log.initial.task.delay.ms": "0",
      "log.retention.check.interval.ms": String(retentionCheckMs),
      "log.cleaner.backoff.ms": "500",
      "holdfast.tail.cache.bytes": "0",
    },
  });
  await runScript(world, random, () => script(world));
}

export const logOf = (world: ClusterWorld, node: ClusterNode) =>
  must(world.replica(node, PARTITION), "the log is open").log as Log;

export const leaderOf = (world: ClusterWorld) =>
  must(world.partitionLeader(PARTITION), "has a leader");

/** Writes one segment with the given keys on every running replica. */
export async function writeSegment(world: ClusterWorld, keys: readonly string[]): Promise<void> {
  for (const node of world.brokers) if (node.isRunning) logOf(world, node).rollSegment();
  await write(world, keys);
}

export async function write(
  world: ClusterWorld,
  keys: readonly string[],
  requiredAcks: -1 | 1 = -1,
): Promise<void> {
  const partition = world.replica(leaderOf(world), PARTITION);
  if (!(partition instanceof LeaderPartition))
    throw new Error("The leader has not opened the partition");
  for (const key of keys) {
    const records = [{ key: Buffer.from(key), value: Buffer.from("value") }];
    const batch = buildBatch({ records, timestampMs: world.clock.wallMs });
    await partition.appendAsLeader(batch, { requiredAcks, origin: "client" }).acked;
  }
}

/** Writes offsets 0 to 7 in four segments. */
export async function fill(world: ClusterWorld): Promise<void> {
  for (const key of "abcd") await writeSegment(world, [`${key}1`, `${key}2`]);
  await until(world, isInSync, "all replicas have the records");
}

/** Returns the offsets that the replica serves, up to the first error. */
export async function offsetsOn(world: ClusterWorld, node: ClusterNode): Promise<number[]> {
  const log = logOf(world, node);
  const offsets: number[] = [];
  for (let offset = log.logStartOffset; offset < log.logEndOffset;) {
    const options = { offset, endOffset: log.logEndOffset, maxBytes: 1, minOneBatch: true };
    const result = await log.read(options).catch(() => null);
    if (result === null || result.records.length === 0) break;
    offset = result.nextOffset;
    if (batchRecordCount(result.records, 0) > 0) offsets.push(offset - 1);
  }
  return offsets;
}

/** Waits until the cluster has recovered, and checks that every replica serves these offsets. */
export async function expectEverywhere(
  world: ClusterWorld,
  offsets: readonly number[],
): Promise<void> {
  const isRepaired = (): boolean =>
    isInSync(world) && world.brokers.every((node) => logOf(world, node).corruptRanges.length === 0);
  await until(world, isRepaired, "all replicas are repaired");
  for (const node of world.brokers) expect(await offsetsOn(world, node)).toEqual(offsets);
}

export const ALL_OFFSETS = [0, 1, 2, 3, 4, 5, 6, 7];
