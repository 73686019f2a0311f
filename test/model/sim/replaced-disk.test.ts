import { dirname } from "node:path/posix";
import { describe, expect, test } from "vitest";
import { SeededRandom } from "../../../src/base/random.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { ClusterClient } from "../../../src/sim/clients/cluster-client.ts";
import { isInSync, until } from "../../../src/sim/cluster/convergence.ts";
import type { ClusterNode } from "../../../src/sim/cluster/node.ts";
import {
  type ClusterPlan,
  LOG_DIRECTORY,
  SECOND_DIRECTORY,
} from "../../../src/sim/cluster/plan.ts";
import type { ClusterWorld } from "../../../src/sim/cluster/world.ts";
import {
  expectEverywhere,
  leaderOf,
  logOf,
  offsetsOn,
  run,
  write,
} from "./support/three-brokers.ts";
import {
  collectFindings,
  electUnclean,
  PARTITION,
  runScript,
  threeNodes,
} from "./support/three-nodes.ts";

// Rule `restart-fencing`, for a broker that returns with a new log directory.

/** Puts the partition on the second disk, apart from the metadata log. */
const ON_SECOND_DISK: Partial<ClusterPlan> = {
  hasSecondDisk: true,
  config: {
    "log.dirs": `${SECOND_DIRECTORY},${LOG_DIRECTORY}`,
    "metadata.log.dir": LOG_DIRECTORY,
    "log.flush.interval.messages": "1",
  },
};

function collectWarnings(world: ClusterWorld): readonly string[] {
  const warnings: string[] = [];
  world.observer = { onWarning: (text) => warnings.push(text) };
  return warnings;
}

/** Restarts a node with `files` on its second disk, and returns the files that were there. */
async function swapSecondDisk(
  node: ClusterNode,
  files: Map<string, Buffer>,
): Promise<Map<string, Buffer>> {
  await node.stop();
  node.powerOff();
  const { durable } = node.disk;
  const removed = [...durable.files()].filter(([path]) => path.startsWith(`${SECOND_DIRECTORY}/`));
  for (const name of durable.namesIn(SECOND_DIRECTORY))
    await durable.remove(`${SECOND_DIRECTORY}/${name}`);
  for (const [path, content] of files) {
    await durable.mkdir(dirname(path));
    durable.openNow(path, { create: true }).writeNow([content], 0);
  }
  await node.start();
  return new Map(removed);
}

/** Starts a reassignment of the partition through a broker, or cancels it with null. */
async function reassign(
  world: ClusterWorld,
  node: ClusterNode,
  replicas: number[] | null,
): Promise<void> {
  const { topic, partitionIndex } = PARTITION;
  const client = new ClusterClient(world.clientWorld("operator"), "operator");
  await client.refresh([topic]);
  const topics = [{ name: topic, partitions: [{ partitionIndex, replicas }] }];
  await client.request(await client.broker(node.id), APIS.alterPartitionReassignments, {
    version: 1,
    body: { topics, timeoutMs: 5_000 },
  });
  client.close();
}

describe("a partition with one replica", { timeout: 60_000 }, () => {
  async function runUnreplicated(
    plan: Partial<ClusterPlan>,
    script: (world: ClusterWorld, node: ClusterNode) => Promise<void>,
  ): Promise<void> {
    const random = new SeededRandom("replaced disk");
    const topics = [{ name: PARTITION.topic, partitionCount: 1, replicationFactor: 1, config: {} }];
    const world = threeNodes(random, { topics, config: {}, hasSecondDisk: false, ...plan });
    await runScript(world, random, async () => {
      await write(world, ["a", "b"]);
      await script(world, leaderOf(world));
    });
  }

  test.each<[string, Partial<ClusterPlan>]>([
    ["by default", { isElrEnabled: true }],
    ["without the ELR", { isElrEnabled: false }],
    ["on a broker with two log directories", { hasSecondDisk: true }],
    ["in the kafka profile", { config: { "holdfast.profile": "kafka" } }],
  ])("starts empty with a warning after its disk was replaced, %s", (_name, plan) =>
    runUnreplicated({ mayLogErrors: false, ...plan }, async (world, node) => {
      const warnings = collectWarnings(world);
      world.corruptedNodes.add(node.id);
      node.wipe();
      await node.start();
      await until(world, isInSync, "the partition to have a leader");
      await write(world, ["c"]);
      await node.stop();
      await node.start();
      await until(world, isInSync, "the partition to have a leader");
      expect(logOf(world, node).logEndOffset).toBe(1);
      expect(warnings.filter((text) => text.includes("they start empty"))).toHaveLength(1);
    }),
  );

  test("has its old records again when its disk returns, and logs that", () =>
    runUnreplicated(ON_SECOND_DISK, async (world, node) => {
      const original = await swapSecondDisk(node, new Map());
      await until(world, isInSync, "the partition to have a leader");
      await write(world, ["c"]);
      expect(logOf(world, node).logEndOffset).toBe(1);

      const warnings = collectWarnings(world);
      await swapSecondDisk(node, original);
      await until(world, isInSync, "the partition to have a leader");
      expect(await offsetsOn(world, node)).toEqual([0, 1]);
      expect(warnings.filter((text) => text.includes("no longer exists"))).toEqual([
        expect.stringContaining("continue from the logs found in another directory"),
      ]);
    }));

  test("needs a forced election if its disk was replaced during a reassignment", () =>
    runUnreplicated(ON_SECOND_DISK, async (world, node) => {
      const target = world.brokers.find((each) => each !== node)!;
      await target.stop();
      await reassign(world, node, [target.id]);
      const original = await swapSecondDisk(node, new Map());
      await target.start();
      await reassign(world, node, null);
      await swapSecondDisk(node, original);
      await world.sleep(40_000);
      expect(world.partition(PARTITION)).toMatchObject({ leader: -1, replicas: [node.id] });

      collectFindings(world, "unclean-election-opt-in");
      await electUnclean(world, node.id);
      await until(world, isInSync, "the partition to have a leader");
      expect(await offsetsOn(world, node)).toEqual([0, 1]);
    }));

  test("starts empty if only its own disk was replaced, after a clean shutdown", () =>
    runUnreplicated(ON_SECOND_DISK, async (world, node) => {
      await swapSecondDisk(node, new Map());
      await until(world, isInSync, "the partition to have a leader");
      expect(logOf(world, node).logEndOffset).toBe(0);
    }));

  test("waits for a log directory that has only failed, and keeps its records", () =>
    runUnreplicated({ mayLogErrors: true, ...ON_SECOND_DISK }, async (world, node) => {
      const warnings = collectWarnings(world);
      const fault = { kind: "error", code: "EIO" } as const;
      node.process!.faults.setRules([{ path: `${SECOND_DIRECTORY}/**`, times: Infinity, fault }]);
      await expect(write(world, ["c"])).rejects.toThrow();
      await world.sleep(15_000);
      expect(world.partition(PARTITION)?.leader).toBe(-1);
      expect(warnings.join()).toContain(`waiting for the replicas on brokers [${node.id}]`);

      node.powerOff();
      await node.start();
      await until(world, isInSync, "the partition to have a leader");
      expect(logOf(world, node).logEndOffset).toBe(2);
    }));
});

test(
  "a wiped last ISR member does not lead, and an unclean election keeps the best log",
  { timeout: 60_000 },
  () =>
    run({ "min.insync.replicas": "1" }, async (world) => {
      const leader = leaderOf(world);
      const followers = world.brokers.filter((node) => node !== leader);
      for (const follower of followers) {
        await write(world, ["key"]);
        await follower.stop();
      }
      const warnings = collectWarnings(world);
      leader.wipe();
      for (const node of world.brokers) await node.start();
      await world.sleep(40_000);
      expect(world.partition(PARTITION)?.leader).toBe(-1);
      expect(warnings.join()).toContain("orders-0 is offline, waiting for an unclean election");

      collectFindings(world, "unclean-election-opt-in");
      await electUnclean(world, leader.id);
      await expectEverywhere(world, [0, 1]);
    }),
);
