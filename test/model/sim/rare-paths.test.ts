// Paths that delete, truncate or elect, and that the `data` workload does not reach, under that
// workload's replication checks.
import { describe, expect, test } from "vitest";
import { SeededRandom } from "../../../src/base/random.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import type { LeaderPartition } from "../../../src/replica/partition/leader-partition.ts";
import { topicOverrides } from "../../../src/server/metadata/image.ts";
import { ClusterClient } from "../../../src/sim/clients/cluster-client.ts";
import { isInSync, until } from "../../../src/sim/cluster/convergence.ts";
import type { ClusterNode } from "../../../src/sim/cluster/node.ts";
import { type ClusterPlan, SECOND_DIRECTORY } from "../../../src/sim/cluster/plan.ts";
import { TopicAdmin } from "../../../src/sim/cluster/topic-admin.ts";
import type { ClusterWorld } from "../../../src/sim/cluster/world.ts";
import {
  ALL_OFFSETS,
  expectEverywhere,
  fill,
  leaderOf,
  logOf,
  write,
} from "./support/three-brokers.ts";
import { checkReplicas, PARTITION, runScript, threeNodes } from "./support/three-nodes.ts";

const { topic, partitionIndex } = PARTITION;
const UNCLEAN = "unclean.leader.election.enable";
const NO_SPACE = { kind: "error", code: "ENOSPC" } as const;

/** Runs the script on brokers 1 to 3 and controller 4. Broker 1 is the first leader. */
async function run(
  { topicConfig, ...plan }: Partial<ClusterPlan> & { topicConfig?: Record<string, string> },
  script: (world: ClusterWorld) => Promise<void>,
): Promise<void> {
  const random = new SeededRandom("rare paths");
  const config = { "min.insync.replicas": "2", "flush.messages": "1", ...topicConfig };
  const world = threeNodes(random, {
    nodes: [1, 2, 3, 4].map((id) => ({ nodeId: id, isBroker: id < 4, isController: id === 4 })),
    topics: [{ name: topic, partitionCount: 1, replicationFactor: 3, config }],
    hasSecondDisk: false,
    isElrEnabled: true,
    mayLogErrors: true,
    mayLose: false,
    ...plan,
    config: {
      "log.initial.task.delay.ms": "0",
      "log.retention.check.interval.ms": "500",
      ...plan.config,
    },
  });
  checkReplicas(world);
  await runScript(world, random, () => script(world));
}

function untilLeads(world: ClusterWorld, id: number): Promise<boolean> {
  return until(world, () => world.partition(PARTITION)!.leader === id, `broker ${id} leads`);
}

/** Leaves only broker 3 running, which has offset 0 but not the committed offsets 1 and 2. */
async function leaveStaleReplica(
  world: ClusterWorld,
  beforeStop?: () => Promise<void>,
): Promise<void> {
  await write(world, ["a"]);
  await world.node(3).stop();
  await write(world, ["b", "c"]);
  await beforeStop?.();
  for (const id of [2, 1]) await world.node(id).stop();
  await world.node(3).start();
}

async function deleteRecords(world: ClusterWorld, offset: number): Promise<void> {
  const leader = leaderOf(world);
  const partition = world.replica(leader, PARTITION) as LeaderPartition;
  await leader.process!.replicas!.deletions.deleteBefore(partition, offset, 5_000);
}

/** Lists the partition's directories in a log directory, including `-future` and `-delete` ones. */
async function copiesIn(node: ClusterNode, path = node.options.logDirectory): Promise<string[]> {
  return (await node.process!.faults.list(path)).filter((name) => name.startsWith(topic));
}

describe("elections", { timeout: 60_000 }, () => {
  test("the periodic check elects a stale replica once unclean elections are enabled", () =>
    run(
      { mayLose: true, config: { "unclean.leader.election.interval.ms": "5000" } },
      async (world) => {
        await leaveStaleReplica(world);
        await world.sleep(6_000);
        expect(world.partitionLeader(PARTITION)).toBeNull();
        const admin = new TopicAdmin(world, "operator");
        while (!topicOverrides(world.reference.image, topic).has(UNCLEAN))
          await admin.setConfig(topic, UNCLEAN, "true");
        await untilLeads(world, 3);
        for (const id of [1, 2]) await world.node(id).start();
        await expectEverywhere(world, [0]);
      },
    ));

  test("the kafka profile elects the last leader after all replicas have crashed", () =>
    run({ config: { "holdfast.profile": "kafka" } }, async (world) => {
      await fill(world);
      for (const id of [3, 2, 1]) {
        world.node(id).powerOff();
        await until(world, () => !world.partition(PARTITION)!.isr.includes(id), "it is fenced");
      }
      for (const id of [3, 2]) await world.node(id).start();
      expect(world.partition(PARTITION)).toMatchObject({ leader: -1, lastKnownElr: [1] });
      await world.node(1).start();
      await expectEverywhere(world, ALL_OFFSETS);
      expect(leaderOf(world).id).toBe(1);
    }));

  test("unregistering the leader elects a follower, and the broker can register again", () =>
    run({}, async (world) => {
      await fill(world);
      const client = new ClusterClient(world.clientWorld("operator"), "operator");
      await client.refresh([topic]);
      const request = { version: 0, body: { brokerId: 1 } };
      await client.request(await client.broker(2), APIS.unregisterBroker, request);
      client.close();
      await untilLeads(world, 2);
      world.node(1).kill();
      await world.node(1).start();
      await expectEverywhere(world, ALL_OFFSETS);
    }));
});

describe("the log start offset", { timeout: 60_000 }, () => {
  test("moves back on a follower whose unclean leader ends below it", () =>
    run({ mayLose: true, topicConfig: { [UNCLEAN]: "true" } }, async (world) => {
      await leaveStaleReplica(world, () => deleteRecords(world, 2));
      await untilLeads(world, 3);
      for (const id of [1, 2]) await world.node(id).start();
      await until(world, isInSync, "the followers have truncated");
      await write(world, ["new"]);
      for (const id of [1, 2])
        expect(logOf(world, world.node(id))).toMatchObject({ logStartOffset: 0, logEndOffset: 2 });
    }));

  test("survives a power loss that takes the deleted records below it", () =>
    run({ writebackAgeMs: 60_000, topicConfig: { "flush.messages": "1000" } }, async (world) => {
      await write(world, ["a"]);
      for (const node of world.brokers) await logOf(world, node).flush();
      await write(world, ["b", "c"]);
      await deleteRecords(world, 3);
      expect(logOf(world, world.node(1)).flushedEndOffset).toBe(1);
      for (const node of world.brokers) node.powerOff();
      for (const node of world.brokers) await node.start();
      await until(world, isInSync, "the partition has recovered");
      await write(world, ["new"]);
      await expectEverywhere(world, [3]);
    }));
});

describe("on a full disk", { timeout: 60_000 }, () => {
  test("the deletion of a partition is retried until its directory can be renamed", () =>
    run({}, async (world) => {
      await fill(world);
      const node = world.node(3);
      const { faults } = node.process!;
      const path = logOf(world, node).directory;
      faults.setRules([{ operations: ["rename"], path, times: Infinity, fault: NO_SPACE }]);
      await new TopicAdmin(world, "operator").delete(topic);
      await world.sleep(3_000);
      expect(await copiesIn(node)).toEqual(["orders-0"]);
      faults.setRules([]);
      await world.sleep(5_000);
      expect(await copiesIn(node)).toEqual([]);
    }));

  test("retention deletes up to a high watermark that is stuck inside a segment", () =>
    run({ topicConfig: { "retention.ms": "3600000" } }, async (world) => {
      await write(world, ["a", "b"]);
      for (const id of [2, 3]) await world.node(id).stop();
      await write(world, ["uncommitted"], 1);
      const leader = world.node(1);
      const { faults } = leader.process!;
      // The rule for `mkdir` makes statfs report no free space.
      faults.setRules([
        { operations: ["mkdir"], times: Infinity, fault: NO_SPACE },
        { operations: ["writev"], path: `**/${topic}-0/*.log`, fault: NO_SPACE },
      ]);
      await expect(write(world, ["rejected"], 1)).rejects.toMatchObject({
        errorName: "KAFKA_STORAGE_ERROR",
      });
      leader.wallOffsetMs = 7_200_000;
      await until(world, () => logOf(world, leader).logStartOffset > 0, "retention has run");
      leader.wallOffsetMs = 0;
      faults.setRules([]);
      for (const id of [2, 3]) await world.node(id).start();
      await expectEverywhere(world, [2]);
    }));

  test.each([
    { leftover: "copy", operation: "rename", name: "orders-0.*-future", hasMoved: false },
    { leftover: "renamed copy", operation: "list", name: "orders-0", hasMoved: false },
    { leftover: "source", operation: "rename", name: "orders-0", hasMoved: true },
  ] as const)(
    "the $leftover that a failed move has left is removed",
    ({ operation, name, hasMoved }) =>
      run({ hasSecondDisk: true }, async (world) => {
        await fill(world);
        const node = world.node(1);
        const directories = [node.options.logDirectory, SECOND_DIRECTORY];
        const from = directories.find((each) => logOf(world, node).directory.startsWith(each))!;
        const to = directories.find((each) => each !== from)!;
        const rule = { operations: [operation], path: `${hasMoved ? from : to}/${name}` };
        node.process!.faults.setRules([{ ...rule, times: Infinity, fault: NO_SPACE }]);
        const client = new ClusterClient(world.clientWorld("operator"), "operator");
        await client.refresh([topic]);
        const body = {
          dirs: [{ path: to, topics: [{ name: topic, partitions: [partitionIndex] }] }],
        };
        const response = await client.request(
          await client.broker(node.id),
          APIS.alterReplicaLogDirs,
          { version: 2, body },
        );
        client.close();
        expect(response.results).toMatchObject([{ partitions: [{ errorCode: 0 }] }]);
        await world.sleep(3_000);
        await write(world, ["new"]);
        if (hasMoved) {
          expect(await copiesIn(node, from)).toEqual(["orders-0"]);
          node.kill();
          await node.start();
          await world.sleep(3_000);
        }
        await expectEverywhere(world, [...ALL_OFFSETS, 8]);
        expect(await copiesIn(node, hasMoved ? from : to)).toEqual([]);
      }),
  );
});
