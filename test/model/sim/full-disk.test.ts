import { describe, expect, test } from "vitest";
import { must } from "../../../src/base/assert.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { buildBatch } from "../../../src/protocol/records/batch-builder.ts";
import { LeaderPartition } from "../../../src/replica/partition/leader-partition.ts";
import { isInSync, until } from "../../../src/sim/cluster/convergence.ts";
import type { ClusterNode } from "../../../src/sim/cluster/node.ts";
import type { ClusterWorld } from "../../../src/sim/cluster/world.ts";
import type { Log } from "../../../src/storage/log/log.ts";
import { checkReplicas, PARTITION, runScript, threeNodes } from "./support/three-nodes.ts";

// Replicas whose log directory runs on its reserve.

const NO_SPACE = { kind: "error", code: "ENOSPC" } as const;

/** A replica.lag.time.max.ms that no script reaches. */
const NO_LAG_LIMIT_MS = 86_400_000;

async function run(
  script: (world: ClusterWorld) => Promise<void>,
  { minIsr = 2, lagMaxMs = 2_000 } = {},
): Promise<void> {
  const random = new SeededRandom("full disk");
  const config = { "min.insync.replicas": `${minIsr}` };
  const world = threeNodes(random, {
    hasSecondDisk: false,
    mayLogErrors: true,
    topics: [{ name: PARTITION.topic, partitionCount: 1, replicationFactor: 3, config }],
    config: {
      "log.flush.interval.messages": "1",
      "log.initial.task.delay.ms": "0",
      "log.retention.check.interval.ms": "500",
      "replica.lag.time.max.ms": `${lagMaxMs}`,
    },
  });
  await runScript(world, random, async () => {
    checkReplicas(world);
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
    const { deletions } = must(leaderOf(world).process?.replicas, "the leader runs");
    const outcome = await deletions.deleteBefore(partitionOf(world), offset, 30_000);
    expect(outcome).toEqual({ lowWatermark: offset, isTimedOut: false });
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

const isrOf = (world: ClusterWorld) => new Set(partitionOf(world).isr);

const idsOf = (...nodes: ClusterNode[]) => new Set(nodes.map(({ id }) => id));

/** Returns the virtual time that an acks=all write takes. */
async function timeWrite(world: ClusterWorld): Promise<number> {
  const startMs = world.clock.wallMs;
  let isAcked = false;
  void write(world, 1).acked.then(() => (isAcked = true));
  await until(world, () => isAcked, "the write is acknowledged");
  return world.clock.wallMs - startMs;
}

describe("without a limit on the lag of followers", () => {
  const options = { lagMaxMs: NO_LAG_LIMIT_MS };

  test("a follower whose writes keep failing leaves the ISR at once, and rejoins once it has space", () =>
    run(async (world) => {
      const [full, other] = followersOf(world) as [ClusterNode, ClusterNode];
      const { partitionEpoch } = partitionOf(world).leadership;
      const path = `**/${PARTITION.topic}-0/*.log`;
      full.process?.faults.setRules([
        { operations: ["writev"], path, times: Infinity, fault: NO_SPACE },
      ]);
      for (let count = 0; count < 10; count += 1) {
        expect(await timeWrite(world)).toBeLessThan(1_000);
        await world.sleep(1_000);
      }
      expect(isrOf(world)).toEqual(idsOf(leaderOf(world), other));
      full.process?.faults.setRules([]);
      await until(world, isInSync, "the follower has rejoined");
      // The follower has left once and joined once.
      expect(partitionOf(world).leadership.partitionEpoch).toBe(partitionEpoch + 2);
    }, options));

  test("a full follower that the ISR needs leaves as soon as another replica has joined", () =>
    run(async (world) => {
      const [first, second] = followersOf(world) as [ClusterNode, ClusterNode];
      await fill(world, first);
      await fill(world, second);
      const { highWatermark } = partitionOf(world);
      const { acked } = write(world, 1);
      await world.sleep(5_000);
      expect(isrOf(world)).toEqual(idsOf(leaderOf(world), second));
      expect(partitionOf(world).highWatermark).toBe(highWatermark);
      first.process?.faults.setRules([]);
      await until(world, () => !isrOf(world).has(second.id), "the full follower has left");
      await acked;
      expect(isrOf(world)).toEqual(idsOf(leaderOf(world), first));
    }, options));

  test("with min.insync.replicas=1, the leader carries on without two full followers", () =>
    run(
      async (world) => {
        for (const follower of followersOf(world)) await fill(world, follower);
        expect(await timeWrite(world)).toBeLessThan(1_000);
        expect(isrOf(world)).toEqual(idsOf(leaderOf(world)));
      },
      { ...options, minIsr: 1 },
    ));
});
