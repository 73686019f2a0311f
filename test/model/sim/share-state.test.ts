// Calls the share persister and the writer of dead letters of simulated brokers, without a share group.
import { describe, expect, test, vi } from "vitest";
import { SeededRandom } from "../../../src/base/random.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import type { KafkaError } from "../../../src/protocol/errors/kafka-error.ts";
import { buildBatch } from "../../../src/protocol/records/batch-builder.ts";
import { readBatchRecords } from "../../../src/protocol/records/record.ts";
import { LeaderPartition } from "../../../src/replica/partition/leader-partition.ts";
import { GROUP_RESOURCE, topicOverrides } from "../../../src/server/metadata/image.ts";
import { type NodeShares, openNodeShares } from "../../../src/server/node-shares.ts";
import { InlineOffload } from "../../../src/server/process/offload.ts";
import type {
  SharePartitionKey,
  SharePersister,
  ShareState,
  WriteDeadLetters,
} from "../../../src/server/share/contract.ts";
import { deadLetterWriter } from "../../../src/server/share/dead-letters/writer.ts";
import { NO_STATE } from "../../../src/server/share/state/requests.ts";
import { SimClient } from "../../../src/sim/clients/client.ts";
import { until } from "../../../src/sim/cluster/convergence.ts";
import type { ClusterPlan } from "../../../src/sim/cluster/plan.ts";
import { TopicAdmin } from "../../../src/sim/cluster/topic-admin.ts";
import type { ClusterWorld } from "../../../src/sim/cluster/world.ts";
import { PARTITION, runScript, threeNodes } from "./support/three-nodes.ts";

vi.mock("../../../src/server/node-shares.ts", { spy: true });
vi.mock("../../../src/server/share/dead-letters/writer.ts", { spy: true });

const STATE = { topic: "__share_group_state", partitionIndex: 0 };
const LETTERS = { topic: "dlq.orders", partitionIndex: 0 };
const DURABLE = { "holdfast.profile": "durable" };
const ONE_NODE = [{ nodeId: 1, isBroker: true, isController: true }];
const PRUNE_OFTEN = {
  "share.coordinator.snapshot.update.records.per.snapshot": "3",
  "share.coordinator.cold.partition.snapshot.interval.ms": "300",
  "share.coordinator.state.topic.prune.interval.ms": "200",
};

describe("the share persister", { timeout: 120_000 }, () => {
  test("creates its topic on first use, and reaches the coordinator from every broker", () =>
    play({ config: DURABLE }, async (world, key) => {
      expect(world.partition(STATE)).toBeUndefined();
      const keys = [1, 2, 3].map((id) => ({ ...key, groupId: `group-${id}` }));
      const start = { stateEpoch: 1, startOffset: 0 };
      await Promise.all(keys.map((each, index) => persisterOf(index + 1).initialize(each, start)));
      await persisterOf(1).initialize(key, start);
      for (const id of [1, 2, 3]) await persisterOf(id).write(key, accept(id * 2));
      for (const id of [1, 2, 3])
        expect(acceptedOf(await persisterOf(id).read(key, id))).toEqual([2, 4, 6]);
      for (const id of [1, 2, 3])
        expect(await errorOf(persisterOf(id).write(key, accept(8)))).toBe("FENCED_LEADER_EPOCH");
      expect(Object.fromEntries(topicOverrides(world.reference.image, STATE.topic))).toEqual({
        "cleanup.policy": "delete",
        "compression.type": "producer",
        "min.insync.replicas": "2",
        "retention.bytes": "-1",
        "retention.ms": "-1",
        "segment.bytes": "104857600",
      });
    }));

  test.each(["kill", "powerOff", "stop"] as const)(
    "completes its writes across a coordinator's %s",
    (fault) =>
      play({ config: { ...DURABLE, ...PRUNE_OFTEN } }, async (world, key) => {
        await persisterOf(1).initialize(key, { stateEpoch: 1, startOffset: 0 });
        const coordinator = world.partitionLeader(STATE)!;
        const persister = persisterOf((coordinator.id % 3) + 1);
        const offsets = Array.from({ length: 30 }, (_, index) => index * 2);
        for (const offset of offsets) {
          const written = persister.write(key, accept(offset));
          if (offset === 30) void coordinator[fault]();
          await written;
          await world.sleep(50);
        }
        expect(world.partitionLeader(STATE)).not.toBe(coordinator);
        expect(acceptedOf(await persister.read(key, 0))).toEqual(offsets);
      }),
  );

  test("keeps every write and an idle state across pruning and a power loss of all nodes", () =>
    play({ config: { ...DURABLE, ...PRUNE_OFTEN } }, async (world, key) => {
      const idle = { ...key, groupId: "idle" };
      await persisterOf(1).initialize(idle, { stateEpoch: 1, startOffset: 7 });
      await persisterOf(1).initialize(key, { stateEpoch: 1, startOffset: 0 });
      const offsets: number[] = [];
      for (let round = 0; round < 3; round += 1) {
        const startOffset = Math.max(...logStartsOf(world));
        while (Math.min(...logStartsOf(world)) <= startOffset) {
          offsets.push(offsets.length * 2);
          await persisterOf(2).write(key, accept(offsets.at(-1)!));
          await world.sleep(70);
        }
        await losePower(world);
        expect(acceptedOf(await persisterOf(3).read(key, 0))).toEqual(offsets);
        expect(await persisterOf(3).readSummary(idle)).toMatchObject({ startOffset: 7 });
      }
    }));

  test("works on a single node, where a power loss after pruning finds a snapshot without a flush policy", () =>
    play(
      { nodes: ONE_NODE, config: PRUNE_OFTEN, writebackAgeMs: 500_000, mayLose: true },
      async (world, key) => {
        await persisterOf(1).initialize(key, { stateEpoch: 1, startOffset: 0 });
        for (const offset of [0, 2, 4, 6]) await persisterOf(1).write(key, accept(offset));
        await until(world, () => logStartsOf(world)[0]! > 0, "the log is pruned");
        await world.sleep(50);
        await losePower(world);
        expect(acceptedOf(await persisterOf(1).read(key, 0))).toEqual([0, 2, 4, 6]);
      },
    ));

  test("removes the state of a deleted topic, and then prunes the whole log", () =>
    play({ config: { ...DURABLE, ...PRUNE_OFTEN } }, async (world, key) => {
      await persisterOf(1).initialize(key, { stateEpoch: 1, startOffset: 0 });
      await new TopicAdmin(world, "operator").delete(PARTITION.topic);
      const { log } = world.replica(world.partitionLeader(STATE)!, STATE)!;
      await until(world, () => log.logStartOffset === log.logEndOffset, "the log is empty");
      expect(await errorOf(persisterOf(2).read(key, 0))).toBe("UNKNOWN_TOPIC_OR_PARTITION");
    }));

  test("gets neither a state nor an error from a coordinator that does not know that it is deposed", () => {
    const nodes = [1, 2, 3, 4].map((nodeId) => ({
      nodeId,
      isBroker: nodeId < 4,
      isController: nodeId === 4,
    }));
    const topics = [PARTITION, STATE].map(({ topic }) => placed(topic, [1, 2, 3]));
    return play({ nodes, topics, config: DURABLE }, async (world, key) => {
      await persisterOf(1).initialize(key, { stateEpoch: 1, startOffset: 0 });
      const old = world.node(1);
      const path = `${old.options.logDirectory}/__cluster_metadata-0/*.log`;
      old.process!.faults.setRules([
        { path, times: Infinity, fault: { kind: "delay", ms: 60_000 } },
      ]);
      const client = await SimClient.connect(world.net, world.node(2).options.clientPort, "test");
      await client.request(APIS.alterPartitionReassignments, 1, {
        topics: [{ name: STATE.topic, partitions: [{ partitionIndex: 0, replicas: [2, 3] }] }],
        timeoutMs: 1_000,
      });
      await until(
        world,
        () => world.replica(world.node(2), STATE) instanceof LeaderPartition,
        "broker 2 leads",
      );
      const newer = { ...key, groupId: "newer" };
      await persisterOf(2).write(key, accept(2));
      await persisterOf(2).initialize(newer, { stateEpoch: 1, startOffset: 0 });

      expect(world.replica(old, STATE)).toMatchObject({ isLeader: true, mayAck: true });
      const reads = [key, newer].map((each) =>
        errorOf(sharesOf(1).shareCoordinator.serve({ kind: "read", key: each, state: NO_STATE })),
      );
      expect(await Promise.all(reads)).toEqual(["NOT_COORDINATOR", "NOT_COORDINATOR"]);
    });
  });
});

describe("dead letters", { timeout: 120_000 }, () => {
  const range = { firstOffset: 1, lastOffset: 2, deliveryCount: 1, cause: "rejected" } as const;
  const topics = [
    placed(PARTITION.topic, [1, 2, 3]),
    placed(LETTERS.topic, [2, 3, 1], { "errors.deadletterqueue.group.enable": "true" }),
  ];

  test("are committed on their topic's leader on another broker, also across its crash", () =>
    play({ topics, config: DURABLE }, async (world, key) => {
      await prepareGroup(world, key);
      world.node(2).kill();
      await writerOf(1)(key, range);
      expect(await committedLettersOf(world)).toEqual(["b", "c"]);
    }));

  test("go to a topic that a single node creates for them", () =>
    play(
      { nodes: ONE_NODE, config: { "errors.deadletterqueue.auto.create.topics.enable": "true" } },
      async (world, key) => {
        await prepareGroup(world, key);
        await writerOf(1)(key, range);
        expect(await committedLettersOf(world)).toEqual(["b", "c"]);
      },
    ));

  test("fail with the error that a producer would get", () =>
    play(
      {
        topics: [
          topics[0]!,
          placed(LETTERS.topic, [2, 3, 1], { ...topics[1]!.config, "cleanup.policy": "compact" }),
        ],
        config: DURABLE,
      },
      async (world, key) => {
        await prepareGroup(world, key);
        // The records have no keys.
        expect(await errorOf(writerOf(1)(key, range))).toBe("INVALID_RECORD");
      },
    ));
});

function placed(name: string, replicas: number[], config = {}) {
  return { name, partitionCount: 1, replicationFactor: replicas.length, config, replicas };
}

/** Starts a cluster, and passes the script a share partition of `PARTITION`. */
async function play(
  plan: Partial<ClusterPlan>,
  script: (world: ClusterWorld, key: SharePartitionKey) => Promise<void>,
): Promise<void> {
  const random = new SeededRandom("share state");
  const world = threeNodes(random, {
    topics: [placed(PARTITION.topic, plan.nodes === ONE_NODE ? [1] : [1, 2, 3])],
    ...plan,
    config: { "share.coordinator.state.topic.num.partitions": "1", ...plan.config },
  });
  vi.clearAllMocks();
  await runScript(world, random, () => {
    const { topicId } = world.reference.image.topicsByName.get(PARTITION.topic)!;
    return script(world, { groupId: "workers", topicId, partitionIndex: 0 });
  });
}

/** Returns the parts of a node's current process. */
function sharesOf(nodeId: number): NodeShares {
  const { calls, results } = vi.mocked(openNodeShares).mock;
  return results[calls.findLastIndex(([, config]) => config["node.id"] === nodeId)]!
    .value as NodeShares;
}

function writerOf(nodeId: number): WriteDeadLetters {
  const { calls, results } = vi.mocked(deadLetterWriter).mock;
  return results[calls.findLastIndex(([{ config }]) => config["node.id"] === nodeId)]!
    .value as WriteDeadLetters;
}

function persisterOf(nodeId: number): SharePersister {
  return sharesOf(nodeId).sharePersister;
}

function accept(offset: number): ShareState {
  const batch = { firstOffset: offset, lastOffset: offset, deliveryState: 2, deliveryCount: 1 };
  return { ...NO_STATE, stateEpoch: 1, startOffset: 0, batches: [batch] };
}

function acceptedOf({ batches }: ShareState): number[] {
  return batches.map(({ firstOffset }) => firstOffset);
}

function errorOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => "NONE",
    (error: unknown) => (error as KafkaError).errorName,
  );
}

function logStartsOf(world: ClusterWorld): number[] {
  return world.brokers.map((node) => world.replica(node, STATE)?.log.logStartOffset ?? 0);
}

async function losePower(world: ClusterWorld): Promise<void> {
  for (const node of world.nodes) node.powerOff();
  await Promise.all(world.nodes.map((node) => node.start()));
}

/** Writes the records a, b and c, and makes the group copy its dead letters to `LETTERS`. */
async function prepareGroup(world: ClusterWorld, { groupId }: SharePartitionKey): Promise<void> {
  const client = await SimClient.connect(world.net, world.node(1).options.clientPort, "test");
  const records = buildBatch({
    records: ["a", "b", "c"].map((value) => ({ key: null, value: Buffer.from(value) })),
    timestampMs: world.clock.wallMs,
    compression: "lz4",
  });
  await client.request(APIS.produce, 11, {
    transactionalId: null,
    acks: -1,
    timeoutMs: 10_000,
    topicData: [{ name: PARTITION.topic, partitionData: [{ index: 0, records }] }],
  });
  const configs = [
    { name: "errors.deadletterqueue.topic.name", configOperation: 0, value: LETTERS.topic },
    { name: "errors.deadletterqueue.copy.record.enable", configOperation: 0, value: "true" },
  ];
  await client.request(APIS.incrementalAlterConfigs, 1, {
    resources: [{ resourceType: GROUP_RESOURCE, resourceName: groupId, configs }],
    validateOnly: false,
  });
}

async function committedLettersOf(world: ClusterWorld): Promise<string[]> {
  const { log, highWatermark } = world.replica(world.partitionLeader(LETTERS)!, LETTERS)!;
  const { records } = await log.read({
    offset: 0,
    endOffset: highWatermark,
    maxBytes: 1_000,
    minOneBatch: true,
  });
  const letters = await readBatchRecords(records, 0, new InlineOffload(), 1_000);
  return letters.map(({ value }) => String(value));
}
