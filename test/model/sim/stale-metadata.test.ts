import { expect, test } from "vitest";
import { SeededRandom } from "../../../src/base/random.ts";
import { Partition } from "../../../src/replica/partition/partition.ts";
import { isInSync, until } from "../../../src/sim/cluster/convergence.ts";
import { TopicAdmin } from "../../../src/sim/cluster/topic-admin.ts";
import { PARTITION, runScript, threeNodes } from "./support/three-nodes.ts";

const OTHER = { topic: "other", partitionIndex: 0 };

test(
  "a broker with a slow metadata log loses its lease, is not ready, and hands over its partitions",
  { timeout: 60_000 },
  async () => {
    const random = new SeededRandom("slow metadata log");
    const placed = { partitionCount: 1, replicationFactor: 3, config: {}, replicas: [1, 2, 3] };
    const world = await threeNodes(random, {
      nodes: [1, 2, 3, 4].map((nodeId) => ({
        nodeId,
        isBroker: nodeId < 4,
        isController: nodeId === 4,
      })),
      topics: [PARTITION, OTHER].map(({ topic }) => ({ name: topic, ...placed })),
      config: {},
    });
    await runScript(world, random, async () => {
      const node = world.node(1);
      const { faults, broker } = node.process!;
      const isReady = (): boolean => broker!.health().every(({ status }) => status !== "failed");
      const deposed = world.replica(node, PARTITION);
      if (!(deposed instanceof Partition)) throw new Error("Broker 1 is not the leader");
      const fault = { kind: "delay", ms: 60_000 } as const;
      const path = `${node.options.logDirectory}/__cluster_metadata-0/*.log`;
      faults.setRules([{ path, times: Infinity, fault }]);
      const admin = new TopicAdmin(world, "operator");
      while (world.partition(PARTITION)!.leader === 1) {
        await admin.moveLeadership(PARTITION, [2, 1, 3]);
      }

      await until(world, () => !deposed.mayAck, "the lease has expired", 7_000);
      await until(world, () => !isReady(), "the broker is not ready", 5_000);
      await until(world, () => world.partition(OTHER)!.leader !== 1, "it has resigned", 5_000);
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
