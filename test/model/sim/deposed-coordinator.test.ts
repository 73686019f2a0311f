import { describe, expect, test } from "vitest";
import { SeededRandom } from "../../../src/base/random.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { errorName } from "../../../src/protocol/errors/kafka-error.ts";
import { buildBatch } from "../../../src/protocol/records/batch-builder.ts";
import { LeaderPartition } from "../../../src/replica/partition/leader-partition.ts";
import { SimClient } from "../../../src/sim/clients/client.ts";
import { until } from "../../../src/sim/cluster/convergence.ts";
import type { ClusterWorld, PartitionRef } from "../../../src/sim/cluster/world.ts";
import { PARTITION, runScript, threeNodes } from "./support/three-nodes.ts";

const STATE = { topic: "__transaction_state", partitionIndex: 0 };
const OFFSETS = { topic: "__consumer_offsets", partitionIndex: 0 };
const transactionalId = "payments";
const groupId = "billing";

interface Scene {
  readonly world: ClusterWorld;
  /** A connection to broker 1, which leads every partition at first. */
  readonly old: SimClient;
  /** A connection to broker 2, which takes over. */
  readonly next: SimClient;
}

type Producer = { readonly producerId: number | bigint; readonly producerEpoch: number };

/** The ways in which leadership moves while the old leader keeps its session and its lease. */
const HANDOVERS = {
  reassignment: ({ next }: Scene, partition: PartitionRef) => reassign(next, partition, [2, 3]),
  "preferred election": async ({ next }: Scene, partition: PartitionRef) => {
    await reassign(next, partition, [2, 1, 3]);
    const topicPartitions = [{ topic: partition.topic, partitions: [0] }];
    await next.request(APIS.electLeaders, 2, {
      electionType: 0,
      topicPartitions,
      timeoutMs: 1_000,
    });
  },
};

describe.each(Object.entries(HANDOVERS))("after a %s, the old coordinator", (_name, handOver) => {
  test("does not serve the offsets or the description of a group", () =>
    play(async (scene) => {
      const { world, old, next } = scene;
      await commitOffset(scene);
      const fetch = (client: SimClient, requireStable: boolean) =>
        client.request(APIS.offsetFetch, 7, { groupId, topics: null, groups: [], requireStable });
      expect((await fetch(old, true)).topics[0]!.partitions[0]!.committedOffset).toBe(10);

      stallMetadata(world);
      await handOver(scene, OFFSETS);
      await whenMoved(world, OFFSETS);

      const connect = () => SimClient.connect(world.net, world.node(1).options.clientPort, "test");
      const describing = (await connect()).request(APIS.describeGroups, 5, {
        groups: [groupId],
        includeAuthorizedOperations: false,
      });
      const responses = await Promise.all([
        fetch(old, true),
        fetch(await connect(), false),
        describing.then(({ groups }) => groups[0]!),
      ]);
      expect(responses.map(({ errorCode }) => errorName(errorCode))).toEqual(
        Array.from(responses, () => "NOT_COORDINATOR"),
      );
      const current = await succeed(world, () => fetch(next, false));
      expect(current.topics[0]!.partitions[0]!.committedOffset).toBe(10);
    }));

  test("does not confirm a commit that only looks like a retry", () =>
    play(async (scene) => {
      const { world, old } = scene;
      const producer = await beginTransaction(scene);
      const commit = () =>
        old.request(APIS.endTxn, 3, { transactionalId, committed: true, ...producer });
      await succeed(world, commit);
      // The records are Empty, Ongoing, PrepareCommit and CompleteCommit. If the last one were
      // still uncommitted at the handover, the request below would time out waiting for it.
      const state = world.replica(world.node(1), STATE)!;
      await until(world, () => state.highWatermark === 4, "the transaction to complete");
      await succeed(world, commit);

      stallMetadata(world);
      await handOver(scene, STATE);
      await whenMoved(world, STATE);

      // The successor may have begun another transaction, which this request would not commit.
      expect(world.replica(world.node(1), STATE)).toMatchObject({ isLeader: true, mayAck: true });
      expect(errorName((await commit()).errorCode)).toBe("NOT_COORDINATOR");
    }));
});

test("a deposed leader does not deliver a record that a share group has accepted on its successor", () =>
  play(
    async (scene) => {
      const { world, old, next } = scene;
      const { topicId } = world.reference.image.topicsByName.get(PARTITION.topic)!;
      const topicsWith = <T>(acknowledgementBatches: T[]) => [
        {
          topicId,
          partitions: [{ partitionIndex: 0, partitionMaxBytes: 0, acknowledgementBatches }],
        },
      ];
      const fetch = async (client: SimClient, memberId: string) => {
        const { responses } = await client.request(APIS.shareFetch, 2, {
          groupId,
          memberId,
          shareSessionEpoch: 0,
          maxWaitMs: 1_000,
          minBytes: 1,
          maxRecords: 10,
          batchSize: 10,
          topics: topicsWith([]),
          forgottenTopicsData: [],
        });
        return responses[0]!.partitions[0]!;
      };
      const join = {
        groupId,
        memberId: "a",
        memberEpoch: 0,
        subscribedTopicNames: [PARTITION.topic],
      };
      await succeed(world, () => old.request(APIS.shareGroupHeartbeat, 1, join));
      await succeed(world, () => fetch(old, "a"));
      const record = { key: null, value: Buffer.from("payment") };
      const records = buildBatch({ records: [record], timestampMs: world.clock.wallMs });
      const topicData = [{ name: PARTITION.topic, partitionData: [{ index: 0, records }] }];
      await old.request(APIS.produce, 11, { acks: -1, timeoutMs: 10_000, topicData });

      await reassign(next, { topic: "__share_group_state", partitionIndex: 0 }, [3, 2, 5]);
      await world.sleep(2_000);
      stallMetadata(world);
      await HANDOVERS.reassignment(scene, PARTITION);
      await whenMoved(world, PARTITION);
      expect((await fetch(next, "b")).acquiredRecords).toMatchObject([{ firstOffset: 0 }]);
      const topics = topicsWith([{ firstOffset: 0n, lastOffset: 0n, acknowledgeTypes: [1] }]);
      const accept = { groupId, memberId: "b", shareSessionEpoch: 1, topics };
      const { responses } = await next.request(APIS.shareAcknowledge, 2, accept);
      expect(responses[0]!.partitions[0]!.errorCode).toBe(0);

      expect(world.replica(world.node(1), PARTITION)).toMatchObject({
        isLeader: true,
        mayAck: true,
      });
      expect(errorName((await fetch(old, "a")).errorCode)).toBe("NOT_LEADER_OR_FOLLOWER");
    },
    { "share.coordinator.state.topic.num.partitions": "1" },
  ));

test("a deposed coordinator does not verify a late write for a transaction that its successor has ended", () =>
  play(async (scene) => {
    const { world, next } = scene;
    const producer = await beginTransaction(scene);

    // Broker 1 stays the partition's leader, and does not learn that it is no longer the coordinator.
    stallMetadata(world);
    await HANDOVERS.reassignment(scene, STATE);
    await succeed(world, () =>
      next.request(APIS.endTxn, 3, { transactionalId, committed: false, ...producer }),
    );
    const leader = world.replica(world.node(1), PARTITION)!;
    await until(world, () => leader.highWatermark === 1, "the abort marker");

    expect(await write(scene, producer)).toBe("NOT_ENOUGH_REPLICAS");
    expect(world.replica(world.node(1), STATE)).toMatchObject({ isLeader: true, mayAck: true });
    expect(leader.log.logEndOffset).toBe(1);
  }));

test("a deposed coordinator does not reject a write to a partition that its successor has added", () =>
  play(async (scene) => {
    const { world, next } = scene;
    const producer = await initProducer(scene);
    stallMetadata(world);
    await HANDOVERS.reassignment(scene, STATE);
    await succeed(world, () => addPartition(next, producer));

    // The producer retries this error, whereas INVALID_TXN_STATE would be fatal.
    expect(await write(scene, producer)).toBe("NOT_ENOUGH_REPLICAS");
  }));

test("a commit reaches a recreated topic although the coordinator's metadata lags", () =>
  play(async (scene) => {
    const { world, old, next } = scene;
    const producer = await initProducer(scene);
    // Broker 1 then applies the deletion and the creation one after the other.
    stallMetadata(world, 300);
    await recreateTopic(next, [2, 3, 5]);
    await whenMoved(world, PARTITION);
    await succeed(world, () => addPartition(old, producer));
    expect(world.replica(world.node(1), PARTITION)).toMatchObject({ isLeader: true });
    while ((await write(scene, producer, next)) !== "NONE") await world.sleep(20);
    await succeed(world, () =>
      old.request(APIS.endTxn, 3, { transactionalId, committed: true, ...producer }),
    );

    const state = world.replica(world.node(1), STATE)!;
    await until(world, () => state.highWatermark === 4, "the transaction to complete");
    expect(world.replica(world.node(2), PARTITION)).toHaveProperty("lastStableOffset", 2);
  }));

test.each([-1n, 3_600_000n])(
  "a successor that learns late of a recreation keeps the new topic's offset (retention %s)",
  (retentionTimeMs) =>
    play(async (scene) => {
      const { world, old, next } = scene;
      // Broker 2 waits for its disk on the first change, and then applies the others together.
      stallMetadata(world, 1_000, 2);
      await reassign(old, OFFSETS, [2, 1, 3]);
      await recreateTopic(old, [1, 3, 5]);
      await commitOffset(scene, retentionTimeMs);
      await reassign(old, OFFSETS, [2, 3]);
      await whenMoved(world, OFFSETS);

      world.node(2).process!.faults.setRules([]);
      await world.sleep(5_000);
      expect(await fetchOffset(next)).toBe(10);
    }),
);

test("a coordinator that cannot read its log hands it over", () =>
  play(
    async (scene) => {
      const { world, old } = scene;
      await commitOffset(scene);
      const { options, process } = world.node(2);
      const path = `${options.logDirectory}/__consumer_offsets-0/*.log`;
      const fault = { kind: "error", code: "EIO" } as const;
      process!.faults.setRules([{ path, operations: ["read"], times: Infinity, fault }]);
      await HANDOVERS["preferred election"](scene, OFFSETS);
      await whenMoved(world, OFFSETS);

      await world.sleep(5_000);
      expect(await fetchOffset(old)).toBe(10);
    },
    { "holdfast.tail.cache.bytes": "0" },
  ));

test("a client cannot write a record that the next coordinator would fail to load", () =>
  play(async (scene) => {
    const { world, next } = scene;
    await commitOffset(scene);
    const { clientPort } = world.node(1).options;
    const admin = await SimClient.connect(world.net, clientPort, "__admin_client");
    const truncated = { key: Buffer.of(0, 1), value: null };
    const records = buildBatch({ records: [truncated], timestampMs: world.clock.wallMs });
    await admin.request(APIS.produce, 11, {
      acks: -1,
      timeoutMs: 10_000,
      topicData: [{ name: OFFSETS.topic, partitionData: [{ index: 0, records }] }],
    });
    await HANDOVERS["preferred election"](scene, OFFSETS);

    await world.sleep(5_000);
    expect(await fetchOffset(next)).toBe(10);
  }));

/** Runs a script against four brokers and a separate controller. */
async function play(script: (scene: Scene) => Promise<void>, config = {}): Promise<void> {
  const random = new SeededRandom("deposed coordinator");
  const placed = { partitionCount: 1, replicationFactor: 3, config: {}, replicas: [1, 2, 3] };
  const world = threeNodes(random, {
    nodes: [1, 2, 3, 4, 5].map((nodeId) => ({
      nodeId,
      isBroker: nodeId !== 4,
      isController: nodeId === 4,
    })),
    topics: [PARTITION, STATE, OFFSETS].map(({ topic }) => ({ name: topic, ...placed })),
    config,
  });
  const connect = (id: number) =>
    SimClient.connect(world.net, world.node(id).options.clientPort, "test");
  await runScript(world, random, async () =>
    script({ world, old: await connect(1), next: await connect(2) }),
  );
}

/** Repeats a request until its coordinator has loaded. */
async function succeed<T extends { errorCode: number }>(
  world: ClusterWorld,
  send: () => Promise<T>,
): Promise<T> {
  for (;;) {
    const response = await send();
    if (response.errorCode === 0) return response;
    await world.sleep(20);
  }
}

/** Keeps a broker from learning of metadata changes, while its heartbeats continue. */
function stallMetadata(world: ClusterWorld, ms = 60_000, nodeId = 1): void {
  const node = world.node(nodeId);
  const path = `${node.options.logDirectory}/__cluster_metadata-0/*.log`;
  node.process!.faults.setRules([{ path, times: Infinity, fault: { kind: "delay", ms } }]);
}

async function whenMoved(world: ClusterWorld, partition: PartitionRef): Promise<void> {
  const isLeader = () => world.replica(world.node(2), partition) instanceof LeaderPartition;
  await until(world, isLeader, "broker 2 is the leader");
}

async function reassign(client: SimClient, { topic }: PartitionRef, replicas: number[]) {
  const topics = [{ name: topic, partitions: [{ partitionIndex: 0, replicas }] }];
  await client.request(APIS.alterPartitionReassignments, 1, { topics, timeoutMs: 1_000 });
}

async function recreateTopic(client: SimClient, brokerIds: number[]): Promise<void> {
  const { topic: name } = PARTITION;
  await client.request(APIS.deleteTopics, 5, { topicNames: [name], topics: [], timeoutMs: 1_000 });
  const assignments = [{ partitionIndex: 0, brokerIds }];
  await client.request(APIS.createTopics, 5, {
    topics: [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs: [] }],
    timeoutMs: 1_000,
  });
}

async function commitOffset({ world, old }: Scene, retentionTimeMs = -1n): Promise<void> {
  const partitions = [{ partitionIndex: 0, committedOffset: 10, committedMetadata: "" }];
  const commit = { groupId, retentionTimeMs, topics: [{ name: PARTITION.topic, partitions }] };
  await succeed(world, async () => {
    const { topics } = await old.request(APIS.offsetCommit, 4, commit);
    return topics[0]!.partitions[0]!;
  });
}

/** Returns the group's committed offset, or the name of the error. */
async function fetchOffset(client: SimClient) {
  const request = { groupId, topics: null, groups: [], requireStable: true };
  const { topics, errorCode } = await client.request(APIS.offsetFetch, 7, request);
  return topics[0]?.partitions[0]?.committedOffset ?? errorName(errorCode);
}

async function initProducer({ world, old }: Scene): Promise<Producer> {
  const { producerId, producerEpoch } = await succeed(world, () =>
    old.request(APIS.initProducerId, 4, { transactionalId, transactionTimeoutMs: 60_000 }),
  );
  return { producerId, producerEpoch };
}

async function beginTransaction(scene: Scene): Promise<Producer> {
  const producer = await initProducer(scene);
  await succeed(scene.world, () => addPartition(scene.old, producer));
  return producer;
}

async function addPartition(client: SimClient, { producerId, producerEpoch }: Producer) {
  const { resultsByTopicV3AndBelow: results } = await client.request(APIS.addPartitionsToTxn, 3, {
    transactions: [],
    v3AndBelowTransactionalId: transactionalId,
    v3AndBelowProducerId: producerId,
    v3AndBelowProducerEpoch: producerEpoch,
    v3AndBelowTopics: [{ name: PARTITION.topic, partitions: [0] }],
  });
  return { errorCode: results[0]!.resultsByPartition[0]!.partitionErrorCode };
}

/** Sends a transactional batch, by default to broker 1, and returns the name of the error. */
async function write({ world, old }: Scene, producer: Producer, leader = old): Promise<string> {
  const records = buildBatch({
    records: [{ key: null, value: Buffer.from("payment") }],
    timestampMs: world.clock.wallMs,
    isTransactional: true,
    baseSequence: 0,
    ...producer,
  });
  const { responses } = await leader.request(APIS.produce, 11, {
    transactionalId,
    acks: -1,
    timeoutMs: 10_000,
    topicData: [{ name: PARTITION.topic, partitionData: [{ index: 0, records }] }],
  });
  return errorName(responses[0]!.partitionResponses[0]!.errorCode);
}
