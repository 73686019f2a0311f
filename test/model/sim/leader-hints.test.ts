import { expect, test } from "vitest";
import { must } from "../../../src/base/assert.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { errorName } from "../../../src/protocol/errors/kafka-error.ts";
import { ClusterClient } from "../../../src/sim/clients/cluster-client.ts";
import { PARTITION, runScript, threeNodes } from "./support/three-nodes.ts";

const PREFERRED = 0;

test("a fetch that is waiting during a leader change returns the new leader (KIP-951)", async () => {
  const random = new SeededRandom("leader hints");
  const world = threeNodes(random);
  const { topic, partitionIndex } = PARTITION;
  await runScript(world, random, async () => {
    const client = new ClusterClient(world.clientWorld("consumer"), "consumer");
    await client.refresh([topic]);
    const { topicId } = must(client.topic(topic), "the topic exists");
    const { leaderId, leaderEpoch } = must(
      client.leaderOf(topic, partitionIndex),
      "the partition has a leader",
    );
    const fetched = client.request(await client.broker(leaderId), APIS.fetch, {
      version: 16,
      timeoutMs: 30_000,
      body: {
        maxWaitMs: 20_000,
        minBytes: 1,
        maxBytes: 1_000_000,
        isolationLevel: 0,
        topics: [
          {
            topicId,
            partitions: [{ partition: partitionIndex, fetchOffset: 0, partitionMaxBytes: 100_000 }],
          },
        ],
        forgottenTopicsData: [],
      },
    });

    const [nextId = -1, otherId = -1] = [1, 2, 3].filter((id) => id !== leaderId);
    const partitions = [{ partitionIndex, replicas: [nextId, leaderId, otherId] }];
    const admin = await client.broker(nextId);
    await client.request(admin, APIS.alterPartitionReassignments, {
      version: 1,
      body: { topics: [{ name: topic, partitions }], timeoutMs: 4_000 },
    });
    await client.request(admin, APIS.electLeaders, {
      version: 2,
      body: { electionType: PREFERRED, topicPartitions: null, timeoutMs: 4_000 },
    });

    const { responses, nodeEndpoints } = await fetched;
    const response = responses[0]?.partitions[0];
    expect(errorName(response?.errorCode ?? 0)).toBe("NOT_LEADER_OR_FOLLOWER");
    expect(response?.currentLeader).toEqual({ leaderId: nextId, leaderEpoch: leaderEpoch + 1 });
    expect(nodeEndpoints.map(({ nodeId }) => nodeId)).toEqual([nextId]);
    client.close();
  });
});
