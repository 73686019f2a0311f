// The files of three brokers and of their separate controller disagree. "Whose file counts" in
// docs/reference/configuration.md has the rules.
import { describe, expect, test } from "vitest";
import { SeededRandom } from "../../../src/base/random.ts";
import { type Api, APIS } from "../../../src/protocol/apis.ts";
import type { Encodable, Message } from "../../../src/protocol/codec/schema.ts";
import { errorName } from "../../../src/protocol/errors/kafka-error.ts";
import { GROUP_METADATA_TOPIC } from "../../../src/protocol/topic-names.ts";
import { TOPIC_RESOURCE } from "../../../src/server/metadata/image.ts";
import { ClusterClient } from "../../../src/sim/clients/cluster-client.ts";
import { isInSync, until } from "../../../src/sim/cluster/convergence.ts";
import { nodeOptionsOf } from "../../../src/sim/cluster/plan.ts";
import type { ClusterWorld } from "../../../src/sim/cluster/world.ts";
import type { LeaderPartition } from "../../../src/replica/partition/leader-partition.ts";
import { ALL_OFFSETS, expectEverywhere, fill, leaderOf, write } from "./support/three-brokers.ts";
import { PARTITION, runScript, threeNodes } from "./support/three-nodes.ts";

type Config = Readonly<Record<string, string>>;

const CONTROLLER_ID = 4;
const MIN_ISR = "min.insync.replicas";
const KAFKA = { "holdfast.profile": "kafka" };

describe("min.insync.replicas", { timeout: 60_000 }, () => {
  test.for([
    { brokers: { [MIN_ISR]: "2" }, controller: {}, used: 2, warned: [] },
    { brokers: {}, controller: { [MIN_ISR]: "2" }, used: 2, warned: [] },
    { brokers: { [MIN_ISR]: "2" }, controller: { [MIN_ISR]: "1" }, used: 1, warned: [1, 2, 3] },
    { brokers: { ...KAFKA, [MIN_ISR]: "2" }, controller: KAFKA, used: 1, warned: [1, 2, 3] },
    { brokers: KAFKA, controller: { ...KAFKA, [MIN_ISR]: "2" }, used: 2, warned: [] },
  ])("is $used everywhere with brokers $brokers and controller $controller", (row) =>
    run(row, async (world, warnings) => {
      await expectMinIsr(world, row.used);
      expect(warnedNodes(world, warnings)).toEqual(row.warned);
    }),
  );

  test("in the brokers' files alone lets a partition survive the loss of its last leader's disk", () =>
    run({ brokers: { [MIN_ISR]: "2" }, controller: {} }, async (world) => {
      await fill(world);
      await stopFollowers(world);
      leaderOf(world).wipe();
      for (const node of world.brokers) world.start(node);
      await expectEverywhere(world, ALL_OFFSETS);
    }));

  test("comes from the first node that sets it, and later nodes that disagree start with a warning", () =>
    run({ brokers: {}, controller: {} }, async (world, warnings) => {
      await restartWith(world, 3, { [MIN_ISR]: "2" });
      await restartWith(world, 2, { [MIN_ISR]: "3" });
      await restartWith(world, CONTROLLER_ID, { [MIN_ISR]: "1" });
      await expectMinIsr(world, 2);
      expect(warnedNodes(world, warnings)).toEqual([2, CONTROLLER_ID]);
    }));
});

describe("the defaults of a new topic", { timeout: 60_000 }, () => {
  const controller = { "num.partitions": "2", "default.replication.factor": "3" };

  test.for([
    { brokers: {}, replicaCounts: [3, 3] },
    { brokers: { "num.partitions": "1" }, replicaCounts: [3] },
    { brokers: { "default.replication.factor": "2" }, replicaCounts: [2, 2] },
  ])(
    "take $brokers from the broker only if the topic is auto-created",
    ({ brokers, replicaCounts }) =>
      run({ brokers, controller }, async (world) => {
        await request(world, APIS.metadata, 4, {
          topics: [{ name: "auto" }],
          allowAutoTopicCreation: true,
          includeClusterAuthorizedOperations: false,
          includeTopicAuthorizedOperations: false,
        });
        expect(await replicaCountsOf(world, "auto")).toEqual(replicaCounts);
        await createTopic(world, "requested");
        expect(await replicaCountsOf(world, "requested")).toEqual([3, 3]);
      }),
  );

  test("are the broker's for an internal topic", () =>
    run(disagreeOn("offsets.topic.replication.factor", "2", "1"), async (world) => {
      await request(world, APIS.findCoordinator, 0, { key: "group", coordinatorKeys: [] });
      expect(await replicaCountsOf(world, GROUP_METADATA_TOPIC)).toEqual([2]);
    }));

  test("are the broker's for the log, although CreateTopics reports the controller's", () =>
    run(disagreeOn("message.max.bytes", "2000", "1000"), async (world) => {
      const { topics } = await createTopic(world, "requested");
      expect(topics[0]?.configs?.find(({ name }) => name === "max.message.bytes")?.value).toBe(
        "1000",
      );
      expect(await describeConfig(world, "max.message.bytes")).toBe("2000");
      await write(world, ["k".repeat(1_500)]);
    }));
});

describe("the controller's file decides", { timeout: 60_000 }, () => {
  test.for([true, false])("delete.topic.enable=%s", (isEnabled) =>
    run(disagreeOn("delete.topic.enable", `${!isEnabled}`, `${isEnabled}`), async (world) => {
      const { responses } = await request(world, APIS.deleteTopics, 5, {
        topics: [],
        topicNames: [PARTITION.topic],
        timeoutMs: 5_000,
      });
      expect(errorName(responses[0]!.errorCode)).toBe(
        isEnabled ? "NONE" : "TOPIC_DELETION_DISABLED",
      );
    }),
  );

  test.for([true, false])("unclean.leader.election.enable=%s", (isEnabled) => {
    const key = "unclean.leader.election.enable";
    return run(disagreeOn(key, `${!isEnabled}`, `${isEnabled}`), async (world) => {
      expect(await describeConfig(world, key)).toBe(`${!isEnabled}`);
      await stopFollowers(world);
      await leaderOf(world).stop();
      await world.node(2).start();
      await world.sleep(10_000);
      expect(world.partition(PARTITION)?.leader).toBe(isEnabled ? 2 : -1);
    });
  });

  test("broker.session.timeout.ms, and the leader lease ends before that session", () =>
    run(disagreeOn("broker.session.timeout.ms", "60000", "5000"), async (world) => {
      const deposed = leaderOf(world);
      const partition = world.replica(deposed, PARTITION) as LeaderPartition;
      expect(partition.mayAck).toBe(true);
      // A paused process does not notice its broken control stream, which would also end the lease.
      deposed.process!.gate.close();
      world.isolate(deposed);
      await world.sleep(6_000);
      expect(leaderOf(world).id).not.toBe(deposed.id);
      expect(partition.mayAck).toBe(false);
      deposed.process!.gate.open();
    }));
});

async function run(
  files: { readonly brokers: Config; readonly controller: Config },
  script: (world: ClusterWorld, warnings: readonly string[]) => Promise<void>,
): Promise<void> {
  const random = new SeededRandom("role configs");
  const world = threeNodes(random, {
    nodes: [
      ...[1, 2, 3].map((nodeId) => plannedNode(nodeId, files.brokers)),
      plannedNode(CONTROLLER_ID, files.controller),
    ],
    topics: [{ name: PARTITION.topic, partitionCount: 1, replicationFactor: 3, config: {} }],
    config: { "holdfast.recovery.wait.ms": "1000" },
    hasSecondDisk: false,
    isElrEnabled: true,
    mayLose: files.controller["unclean.leader.election.enable"] === "true",
    mayLogErrors: true,
    stallOneIn: null,
  });
  const warnings: string[] = [];
  world.observer = { onWarning: (text) => void warnings.push(text) };
  await runScript(world, random, () => script(world, warnings));
}

function plannedNode(nodeId: number, config: Config) {
  const isController = nodeId === CONTROLLER_ID;
  return { nodeId, isController, isBroker: !isController, config };
}

function disagreeOn(key: string, onBrokers: string, onController: string) {
  return { brokers: { [key]: onBrokers }, controller: { [key]: onController } };
}

async function restartWith(world: ClusterWorld, nodeId: number, config: Config): Promise<void> {
  const node = world.node(nodeId);
  await node.stop();
  node.config = nodeOptionsOf(world.plan, plannedNode(nodeId, config)).config;
  await node.start();
  await until(world, isInSync, "all replicas are in sync");
}

async function stopFollowers(world: ClusterWorld): Promise<void> {
  const leader = leaderOf(world);
  for (const node of world.brokers) if (node !== leader) await node.stop();
}

/** Checks the value that DescribeConfigs reports, and those that the controller and the leader act on. */
async function expectMinIsr(world: ClusterWorld, minIsr: number): Promise<void> {
  expect(await describeConfig(world, MIN_ISR)).toBe(String(minIsr));
  await stopFollowers(world);
  expect(world.partition(PARTITION)?.eligibleLeaderReplicas).toHaveLength(minIsr - 1);
  expect(await succeeds(write(world, ["alone"]))).toBe(minIsr === 1);
}

function warnedNodes({ nodes }: ClusterWorld, warnings: readonly string[]): number[] {
  return nodes
    .map(({ id }) => id)
    .filter((id) =>
      warnings.some((text) => text.startsWith(`node ${id} warn: Ignoring ${MIN_ISR}`)),
    );
}

function succeeds(promise: Promise<void>): Promise<boolean> {
  return promise.then(
    () => true,
    () => false,
  );
}

/** Waits for the topic, and returns the number of replicas of each of its partitions. */
async function replicaCountsOf(world: ClusterWorld, name: string): Promise<number[]> {
  const topic = () => world.reference.image.topicsByName.get(name);
  await until(world, () => topic() !== undefined, "the topic exists");
  return topic()!.partitions.map(({ replicas }) => replicas.length);
}

function createTopic(world: ClusterWorld, name: string) {
  const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments: [], configs: [] }];
  return request(world, APIS.createTopics, 7, { topics, timeoutMs: 5_000 });
}

async function describeConfig(world: ClusterWorld, key: string) {
  const resources = [
    { resourceType: TOPIC_RESOURCE, resourceName: PARTITION.topic, configurationKeys: [key] },
  ];
  const { results } = await request(world, APIS.describeConfigs, 4, { resources });
  return results[0]?.configs[0]?.value;
}

async function request<Req extends Message, Res extends Message>(
  world: ClusterWorld,
  api: Api<Req, Res>,
  version: number,
  body: Encodable<Req>,
) {
  const client = new ClusterClient(world.clientWorld("operator"), "operator");
  const response = await client.request(await client.any(), api, { version, body });
  client.close();
  return response;
}
