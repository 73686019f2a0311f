import { describe, expect, test } from "vitest";
import { must } from "../../../src/base/assert.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { errorName, type ErrorName } from "../../../src/protocol/errors/kafka-error.ts";
import { buildBatch } from "../../../src/protocol/records/batch-builder.ts";
import { ClusterClient } from "../../../src/sim/clients/cluster-client.ts";
import { isInSync } from "../../../src/sim/cluster/convergence.ts";
import type { ClusterWorld } from "../../../src/sim/cluster/world.ts";
import { PARTITION, runScript, threeNodes } from "./support/three-nodes.ts";

// kafkajs does not track leader epochs, and librdkafka forgets them when it bootstraps again.
// Either client may therefore return from the new leader to a deposed one that is partitioned away,
// and trust its responses.

const { topic, partitionIndex } = PARTITION;

type SendRequest = (client: ClusterClient, brokerId: number) => Promise<ErrorName>;

const produce =
  (baseSequence: number, producerId = 7): SendRequest =>
  async (client, brokerId) => {
    const records = buildBatch({
      records: [{ key: null, value: null }],
      timestampMs: 0,
      producerId,
      producerEpoch: 0,
      baseSequence,
    });
    const topicData = [{ name: topic, partitionData: [{ index: partitionIndex, records }] }];
    const { responses } = await client.request(await client.broker(brokerId), APIS.produce, {
      version: 9,
      body: { acks: -1, timeoutMs: 4_000, topicData },
    });
    return errorName(responses[0]!.partitionResponses[0]!.errorCode);
  };

const endOfNextEpoch: SendRequest = async (client, brokerId) => {
  const { leaderEpoch } = must(
    client.leaderOf(topic, partitionIndex),
    "the partition has a leader",
  );
  const partitions = [{ partition: partitionIndex, currentLeaderEpoch: -1, leaderEpoch }];
  const { topics } = await client.request(
    await client.broker(brokerId),
    APIS.offsetForLeaderEpoch,
    {
      version: 4,
      body: { topics: [{ topic, partitions }] },
    },
  );
  return errorName(topics[0]!.partitions[0]!.errorCode);
};

/**
 * Fetches as a consumer that has read both records from the new leader: at an offset beyond the
 * deposed leader's log end.
 */
const fetchAfterBoth: SendRequest = async (client, brokerId) => {
  const partitions = [{ partition: partitionIndex, fetchOffset: 2, partitionMaxBytes: 1_000 }];
  const limits = { maxWaitMs: 0, minBytes: 1, maxBytes: 1_000, isolationLevel: 0 };
  const { responses } = await client.request(await client.broker(brokerId), APIS.fetch, {
    version: 10,
    body: { ...limits, topics: [{ topic, partitions }], forgottenTopicsData: [] },
  });
  return errorName(responses[0]!.partitions[0]!.errorCode);
};

const deleteBoth: SendRequest = async (client, brokerId) => {
  const partitions = [{ partitionIndex, offset: 2 }];
  const { topics } = await client.request(await client.broker(brokerId), APIS.deleteRecords, {
    version: 2,
    body: { topics: [{ name: topic, partitions }], timeoutMs: 4_000 },
  });
  return errorName(topics[0]!.partitions[0]!.errorCode);
};

/**
 * Produces sequence 0 to the leader, partitions the leader from the other nodes, and produces
 * sequence 1 to the new leader. Resolves with the id of the deposed leader.
 */
async function depose(world: ClusterWorld, client: ClusterClient): Promise<number> {
  const findLeader = async () => {
    await client.refresh([topic]);
    return must(client.leaderOf(topic, partitionIndex), "the partition has a leader").leaderId;
  };
  const firstId = await findLeader();
  expect(await produce(0)(client, firstId)).toBe("NONE");
  expect(await produce(2)(client, firstId)).toBe("OUT_OF_ORDER_SEQUENCE_NUMBER");
  const { machine } = world.nodes.find(({ id }) => id === firstId)!;
  const others = world.nodes.map((node) => node.machine).filter((other) => other !== machine);
  world.rpc.links.partition([[machine], others]);
  for (;;) {
    await world.sleep(500);
    const nextId = await findLeader();
    if (nextId !== firstId && (await produce(1)(client, nextId)) === "NONE") return firstId;
  }
}

describe.each([
  ["a produce with the next sequence number", produce(2)],
  ["a produce that continues the sequence of a producer it has not seen", produce(1, 8)],
  ["OffsetForLeaderEpoch for the new leader's epoch", endOfNextEpoch],
  ["a fetch beyond its log end", fetchAfterBoth],
  ["DeleteRecords up to the new leader's log end", deleteBoth],
])("a leader that does not know it was deposed, given %s", (_what, send) => {
  // With the last two seeds, the deposed leader's heartbeat reaches a controller before it receives
  // the new metadata.
  test.each([1, 27, 51])(
    "responds NOT_LEADER_OR_FOLLOWER during the network partition and while it heals: seed %i",
    async (seed) => {
      const random = new SeededRandom(`deposed leader ${seed}`);
      const world = threeNodes(random);
      const errors = new Set<ErrorName>();
      await runScript(world, random, async () => {
        const client = new ClusterClient(world.clientWorld("client"), "client");
        const deposedId = await depose(world, client);
        errors.add(await send(client, deposedId));
        world.rpc.links.healAll();
        while (!isInSync(world)) errors.add(await send(client, deposedId));
        client.close();
      });
      expect([...errors]).toEqual(["NOT_LEADER_OR_FOLLOWER"]);
    },
  );
});
