import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { ClusterClient } from "../../src/client/cluster-client.ts";
import { Relays } from "../../src/kit/targets/kafka/relays.ts";
import { readQuorum } from "../../src/console/server/kafka/quorum.ts";
import { withTemporaryFolder } from "../support/broker-process.ts";
import { KafkaProcess } from "../support/kafka-process.ts";
import { kafkaClient, readTopic } from "../support/kafkajs-log.ts";
import { retryUntilSuccess, until } from "../support/until.ts";

const NODE_IDS = [1, 2, 3];
const PROPERTIES = {
  "offsets.topic.num.partitions": 1,
  "transaction.state.log.num.partitions": 1,
};

test.each(["4.4.0", "3.9.1"])(
  "Apache Kafka %s loses a record with acks=1 when the relays isolate its leader",
  async (version) => {
    const clientIds = new Map<string, number | null>();
    const relays = new Relays({
      onConnection: ({ clientId, from }) => clientIds.set(clientId, from),
    });
    onTestFinished(() => relays.close());
    await withTemporaryFolder(async (folder) => {
      const folders = NODE_IDS.map((id) => join(folder, `node-${id}`));
      const options = { version, relays, properties: PROPERTIES };
      const nodes = await KafkaProcess.createCluster(folders, options);
      const kafka = kafkaClient(...nodes.map(({ bootstrap }) => bootstrap));
      await commitTransaction(kafka);

      // The leader is also the active controller, so it is replaced only if Raft cannot bypass the relays.
      const quorum = await retryUntilSuccess(() => clientOf(nodes[0]!).withAnyBroker(readQuorum));
      const { leaderId } = quorum!;
      const followerIds = NODE_IDS.filter((id) => id !== leaderId);
      await createTopic(kafka, "orders", [[leaderId, ...followerIds]]);
      const producer = kafka.producer();
      await producer.connect();
      const send = (value: string, acks: number) =>
        producer.send({ topic: "orders", acks, messages: [{ value }] });
      await send("replicated", -1);

      relays.setLinkFaults(
        followerIds.flatMap((id) => [
          { from: leaderId, to: id, isBlocked: true, latencyMs: 0 },
          { from: id, to: leaderId, isBlocked: true, latencyMs: 0 },
        ]),
      );
      expect(await send("lost", 1)).toMatchObject([{ baseOffset: "1" }]);
      const follower = clientOf(nodes[followerIds[0]! - 1]!);
      const partition = async () => (await follower.metadata(["orders"])).topics[0]?.partitions[0];
      await until(
        async () => followerIds.includes((await partition())?.leaderId ?? -1),
        "a follower is the leader",
      );

      relays.setLinkFaults([]);
      await until(async () => (await partition())?.isrNodes.length === 3, "the ISR is complete");
      await send("later", -1);
      await producer.disconnect();
      expect(await readTopic(kafka, "orders")).toMatchObject([
        { offset: 0, value: "replicated" },
        { offset: 1, value: "later" },
      ]);
    });

    expect([...clientIds].filter(([, from]) => !NODE_IDS.includes(from ?? -1))).toEqual([]);
    const kinds = new Set([...clientIds.keys()].map((id) => id.replaceAll(/\d+/g, "N")));
    expect([...kinds].sort()).toEqual([
      "AddPartitionsManager-client-N",
      "N",
      "broker-N-fetcher-N",
      "broker-N-txn-marker-sender",
      "raft-client-N",
    ]);
  },
);

type Kafka = ReturnType<typeof kafkaClient>;

/** Commits a transaction with a partition on every node, so that each connects to the coordinator. */
async function commitTransaction(kafka: Kafka): Promise<void> {
  const topic = "payments";
  const assignment = NODE_IDS.map((id) => [id, (id % 3) + 1]);
  await createTopic(kafka, topic, assignment);
  const producer = kafka.producer({ transactionalId: "payments" });
  await producer.connect();
  const transaction = await retryUntilSuccess(() => producer.transaction());
  const messages = NODE_IDS.map((id) => ({ partition: id - 1, value: "paid" }));
  await transaction.send({ topic, messages });
  await transaction.commit();
  await producer.disconnect();
}

async function createTopic(kafka: Kafka, topic: string, assignment: number[][]): Promise<void> {
  const admin = kafka.admin();
  await admin.connect();
  const replicaAssignment = assignment.map((replicas, partition) => ({ partition, replicas }));
  await admin.createTopics({ topics: [{ topic, replicaAssignment }], waitForLeaders: false });
  await retryUntilSuccess(() => admin.fetchTopicOffsets(topic));
  await admin.disconnect();
}

function clientOf({ port }: KafkaProcess): ClusterClient {
  const address = { host: "127.0.0.1", port };
  const client = new ClusterClient({
    clientId: "test",
    timeoutMs: Infinity,
    bootstrapServers: [address],
    // The isolated node has stale metadata, so send every request to this node.
    directAddresses: { get: () => address },
  });
  onTestFinished(() => client.close());
  return client;
}
