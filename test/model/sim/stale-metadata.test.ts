import { expect, test } from "vitest";
import { SeededRandom } from "../../../src/base/random.ts";
import { LeaderPartition } from "../../../src/replica/partition/leader-partition.ts";
import { isInSync, until, waitFor } from "../../../src/sim/cluster/convergence.ts";
import { TopicAdmin } from "../../../src/sim/cluster/topic-admin.ts";
import { PARTITION, runScript, threeNodes } from "./support/three-nodes.ts";

const OTHER = { topic: "other", partitionIndex: 0 };
const NODES = [1, 2, 3, 4].map((nodeId) => ({
  nodeId,
  isBroker: nodeId < 4,
  isController: nodeId === 4,
}));
const PLACED = { partitionCount: 1, replicationFactor: 3, config: {}, replicas: [1, 2, 3] };

test(
  "a broker with a slow metadata log loses its lease, is not ready, and hands over its partitions",
  { timeout: 60_000 },
  async () => {
    const random = new SeededRandom("slow metadata log");
    const world = threeNodes(random, {
      nodes: NODES,
      topics: [PARTITION, OTHER].map(({ topic }) => ({ name: topic, ...PLACED })),
      config: {},
    });
    await runScript(world, random, async () => {
      const node = world.node(1);
      const { faults, broker } = node.process!;
      const isReady = (): boolean => broker!.health().every(({ status }) => status !== "failed");
      const deposed = world.replica(node, PARTITION);
      if (!(deposed instanceof LeaderPartition)) throw new Error("Broker 1 is not the leader");
      const fault = { kind: "delay", ms: 60_000 } as const;
      const path = `${node.options.logDirectory}/__cluster_metadata-0/*.log`;
      faults.setRules([{ path, times: Infinity, fault }]);
      const admin = new TopicAdmin(world, "operator");
      while (world.partition(PARTITION)!.leader === 1) {
        await admin.moveLeadership(PARTITION, [2, 1, 3]);
      }

      await until(world, () => !deposed.mayAck, "the lease has expired", 7_000);
      await until(world, () => !isReady(), "the broker is not ready", 5_000);
      await until(world, () => world.partition(OTHER)!.leader !== 1, "it is replaced", 5_000);
      // The broker is not fenced, and still does not know that it has been deposed.
      expect([world.reference.image.brokers.get(1)!.isFenced, deposed.isLeader]).toEqual([
        false,
        true,
      ]);

      faults.setRules([]);
      await until(world, () => isInSync(world) && isReady(), "the broker has caught up");
    });
  },
);

test.for([
  { disk: "full", handling: "holdfast", isReplaced: true },
  { disk: "stalled", handling: "holdfast", isReplaced: true },
  { disk: "stalled", handling: "kafka", isReplaced: false },
])(
  "a broker is elected while its metadata disk is $disk (failure handling: $handling, replaced: $isReplaced)",
  async ({ disk, handling, isReplaced }) => {
    const random = new SeededRandom("unaware leader");
    const world = threeNodes(random, {
      nodes: NODES,
      topics: [{ name: PARTITION.topic, ...PLACED }],
      config: { "holdfast.failure.handling": handling, "min.insync.replicas": "2" },
      mayLogErrors: true,
    });
    await runScript(world, random, async () => {
      const { process, options } = world.node(2);
      const path = `${options.logDirectory}/__cluster_metadata-0/*.log`;
      const rule =
        disk === "full"
          ? ({ operations: ["writev"], fault: { kind: "error", code: "ENOSPC" } } as const)
          : ({ fault: { kind: "delay", ms: 60_000 } } as const);
      process!.faults.setRules([{ path, times: Infinity, ...rule }]);
      world.node(1).kill();
      await until(world, () => world.partition(PARTITION)!.leader === 2, "broker 2 is elected");
      world.start(world.node(1));

      const areOthersInSync = (): boolean =>
        world
          .partition(PARTITION)!
          .isr.toSorted((a, b) => a - b)
          .join() === "1,3";
      expect(await waitFor(world, areOthersInSync, 20_000)).toBe(isReplaced);

      process!.faults.setRules([]);
      await until(world, isInSync, "broker 2 has caught up");
    });
  },
);
