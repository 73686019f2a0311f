import { expect, test } from "vitest";
import { must } from "../../../src/base/assert.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { buildBatch } from "../../../src/protocol/records/batch-builder.ts";
import { LeaderPartition } from "../../../src/replica/partition/leader-partition.ts";
import { isInSync, until } from "../../../src/sim/cluster/convergence.ts";
import type { ClusterNode } from "../../../src/sim/cluster/node.ts";
import type { ClusterWorld } from "../../../src/sim/cluster/world.ts";
import type { Log } from "../../../src/storage/log/log.ts";
import { PARTITION, runScript, threeNodes } from "./support/three-nodes.ts";

// Replicas whose log directory runs on its reserve (decision 0032).

const NO_SPACE = { kind: "error", code: "ENOSPC" } as const;

async function run(script: (world: ClusterWorld) => Promise<void>): Promise<void> {
  const random = new SeededRandom("full disk");
  const config = { "min.insync.replicas": "2" };
  const world = await threeNodes(random, {
    hasSecondDisk: false,
    mayLogErrors: true,
    topics: [{ name: PARTITION.topic, partitionCount: 1, replicationFactor: 3, config }],
    config: {
      "log.flush.interval.messages": "1",
      "log.initial.task.delay.ms": "0",
      "log.retention.check.interval.ms": "500",
      "replica.lag.time.max.ms": "2000",
    },
  });
  await runScript(world, random, async () => {
    await write(world, 2).acked;
    await script(world);
  });
}

const logOf = (world: ClusterWorld, node: ClusterNode) =>
  must(world.replica(node, PARTITION), "the log is open").log as Log;

const leaderOf = (world: ClusterWorld) => must(world.partitionLeader(PARTITION), "has a leader");

const followersOf = (world: ClusterWorld) =>
  world.brokers.filter((node) => node !== leaderOf(world));

function partitionOf(world: ClusterWorld): LeaderPartition {
  const partition = world.replica(leaderOf(world), PARTITION);
  if (!(partition instanceof LeaderPartition))
    throw new Error("The leader has not opened the partition");
  return partition;
}

function write(world: ClusterWorld, recordCount: number, requiredAcks: -1 | 1 = -1) {
  const records = Array.from({ length: recordCount }, () => ({
    key: null,
    value: Buffer.alloc(9),
  }));
  const batch = buildBatch({ records, timestampMs: world.clock.wallMs });
  return partitionOf(world).appendAsLeader(batch, { requiredAcks, origin: "client" });
}

/**
 * Fails one write to the node's log, and waits until the log has recovered on the reserve. The rule
 * for `mkdir` makes statfs report no free space, while other writes succeed.
 */
async function fill(world: ClusterWorld, node: ClusterNode): Promise<void> {
  node.process?.faults.setRules([
    { operations: ["mkdir"], times: Infinity, fault: NO_SPACE },
    { operations: ["writev"], path: `**/${PARTITION.topic}-0/*.log`, fault: NO_SPACE },
  ]);
  await write(world, 1, 1).acked.catch(() => undefined);
  const isRecovered = () => logOf(world, node).isDiskFull && logOf(world, node).failure === null;
  await until(world, isRecovered, "the log has recovered on the reserve");
}

test("a full follower takes no records, stays out of the ISR, and resumes without a gap", () =>
  run(async (world) => {
    const full = followersOf(world)[0]!;
    await fill(world, full);
    await write(world, 3).acked;
    await world.sleep(5_000);
    expect(logOf(world, full).logEndOffset).toBe(2);
    expect(partitionOf(world).isr).not.toContain(full.id);
    full.process?.faults.setRules([]);
    await until(world, isInSync, "the follower has caught up");
    const read = { offset: 2, endOffset: 6, maxBytes: 1_000, minOneBatch: true };
    const copies = await Promise.all(world.brokers.map((node) => logOf(world, node).read(read)));
    expect(new Set(copies.map(({ records }) => records.toString("hex"))).size).toBe(1);
  }));

test.each([
  ["within", 1],
  ["beyond", 6],
])("a full follower adopts a log start offset %s its log", (_where, offset) =>
  run(async (world) => {
    const full = followersOf(world)[0]!;
    await fill(world, full);
    await write(world, 3).acked;
    await partitionOf(world).log.advanceLogStartOffset(offset);
    await until(world, () => partitionOf(world).lowWatermark === offset, "all have deleted");
    expect(logOf(world, full).logStartOffset).toBe(offset);
    // Even with all records, it would only hold back the high watermark.
    await world.sleep(2_000);
    expect(partitionOf(world).isr).not.toContain(full.id);
  }),
);

test("a full leader without a successor rejects records, and resigns once it has one", () =>
  run(async (world) => {
    const leader = leaderOf(world);
    const followers = followersOf(world);
    for (const follower of followers) await fill(world, follower);
    await until(world, () => partitionOf(world).isr.length === 1, "the ISR has shrunk");
    await fill(world, leader);
    expect(() => write(world, 1, 1)).toThrow(
      expect.objectContaining({ errorName: "KAFKA_STORAGE_ERROR" }),
    );
    for (const follower of followers) follower.process?.faults.setRules([]);
    const hasMoved = () => followers.some((node) => node === world.partitionLeader(PARTITION));
    await until(world, hasMoved, "a replica with space is the leader");
  }));
