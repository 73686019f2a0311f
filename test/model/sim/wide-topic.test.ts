import { expect, test } from "vitest";
import { must } from "../../../src/base/assert.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { buildBatch } from "../../../src/protocol/records/batch-builder.ts";
import { LeaderPartition } from "../../../src/replica/partition/leader-partition.ts";
import { until } from "../../../src/sim/cluster/convergence.ts";
import type { ClusterWorld } from "../../../src/sim/cluster/world.ts";
import { MAX_FLUSHES } from "../../../src/storage/manager/log-directory.ts";
import { runScript, threeNodes } from "./support/three-nodes.ts";

const TOPIC = "wide";
/** A stall lasts three seconds. The rest is for the next check and the election. */
const HANDOVER_MS = 5_000;
const HANG_MS = 60_000;

test("no leader resigns while its disk works through the first writes to a wide topic", async () => {
  await withTopic(4 * MAX_FLUSHES, async (world, partitions) => {
    delayFsyncs(world, `${TOPIC}-*/**`, 550);
    const startMs = world.clock.nowMs;
    await Promise.allSettled(partitions.map((partition) => write(world, partition)));
    expect(deposed(partitions)).toEqual([]);
    expect(world.clock.nowMs - startMs).toBeGreaterThan(HANDOVER_MS);
    expect(partitions.filter(({ highWatermark }) => highWatermark !== 1)).toEqual([]);
  });
}, 120_000);

test("leaders resign from a stalled disk, also those whose first write is still queued", async () => {
  await withTopic(MAX_FLUSHES + 2, async (world, partitions) => {
    delayFsyncs(world, `${TOPIC}-*/**`, HANG_MS);
    void Promise.allSettled(partitions.map((partition) => write(world, partition)));
    const haveResigned = (): boolean => deposed(partitions).length === partitions.length;
    await until(world, haveResigned, "all leaders have resigned", HANDOVER_MS);
  });
}, 120_000);

test.for(["partition.metadata", "leader-epoch-checkpoint.tmp", "*.log"])(
  "a leader resigns if the fsync of its %s hangs, while its neighbor keeps writing",
  async (file) => {
    await withTopic(2, async (world, partitions) => {
      delayFsyncs(world, `${TOPIC}-0/${file}`, HANG_MS);
      void Promise.allSettled([write(world, partitions[0]!)]);
      const endMs = world.clock.nowMs + HANDOVER_MS;
      while (world.clock.nowMs < endMs) {
        await write(world, partitions[1]!);
        await world.sleep(100);
      }
      expect(deposed(partitions)).toEqual([0]);
    });
  },
);

/** Runs the script on the `ledCount` partitions that broker 1 leads of a new topic with `flush.messages=1`. */
async function withTopic(
  ledCount: number,
  script: (world: ClusterWorld, partitions: readonly LeaderPartition[]) => Promise<void>,
): Promise<void> {
  const random = new SeededRandom("wide topic");
  // Brokers 1 and 2 lead alternate partitions.
  const partitionCount = 2 * ledCount;
  const config = { "flush.messages": "1" };
  const world = threeNodes(random, {
    topics: [{ name: TOPIC, partitionCount, replicationFactor: 2, replicas: [1, 2], config }],
    config: {},
    hasSecondDisk: false,
    stallOneIn: null,
  });
  await runScript(world, random, async () => {
    const partitions = Array.from({ length: ledCount }, (_, index) => {
      const replica = world.replica(world.node(1), { topic: TOPIC, partitionIndex: 2 * index });
      if (!(replica instanceof LeaderPartition)) throw new Error("Broker 1 is not the leader");
      return replica;
    });
    await script(world, partitions);
  });
}

/** Delays broker 1's fsyncs of the files and directories that match `path`. */
function delayFsyncs(world: ClusterWorld, path: string, ms: number): void {
  const { faults } = must(world.node(1).process, "broker 1 is running");
  const operations = ["datasync", "syncDir"] as const;
  faults.setRules([{ operations, path, times: Infinity, fault: { kind: "delay", ms } }]);
}

function write(world: ClusterWorld, partition: LeaderPartition): Promise<void> {
  const records = [{ key: null, value: Buffer.from("value") }];
  const batch = buildBatch({ records, timestampMs: world.clock.wallMs });
  return partition.appendAsLeader(batch, { requiredAcks: -1, origin: "client" }).acked;
}

function deposed(partitions: readonly LeaderPartition[]): number[] {
  return partitions.filter(({ isLeader }) => !isLeader).map(({ partitionIndex }) => partitionIndex);
}
