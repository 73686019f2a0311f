import { expect, onTestFinished, test } from "vitest";
import { addressText } from "../../../src/base/address.ts";
import { ZERO_UUID } from "../../../src/base/ids.ts";
import { ClusterObserver } from "../../../src/client/cluster-observer.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { errorCode } from "../../../src/protocol/errors/kafka-error.ts";
import { until } from "../../support/until.ts";
import { FakeBroker } from "./fake-broker.ts";

const ORDERS = { topic: "orders", partition: 0 };

/** Observes two brokers. Node 1 has the only replica of `orders`, and never responds to a read. */
async function observeTwoBrokers() {
  const leader = await FakeBroker.start();
  const other = await FakeBroker.start();
  const brokers = [leader, other].map(({ address }, index) => ({ nodeId: index + 1, ...address }));
  const partition = { partitionIndex: 0, leaderId: 1, replicaNodes: [1], isrNodes: [1] };
  const partitions = [{ errorCode: 0, ...partition }];
  const topics = [{ errorCode: 0, name: "orders", topicId: ZERO_UUID, partitions }];
  for (const broker of [leader, other])
    broker.on(APIS.metadata, ({ respond }) => respond({ brokers, topics }));
  leader.on(APIS.listOffsets, () => undefined).on(APIS.fetch, () => undefined);
  leader.on(APIS.describeConfigs, ({ socket }) => socket.destroy());
  const observer = await ClusterObserver.open({ brokers: [addressText(leader.address)] });
  onTestFinished(() => observer.close());
  return { observer, leader, other, brokers };
}

test("an error lists the brokers that have not responded to its own call", async () => {
  const { observer, other } = await observeTwoBrokers();
  other.on(APIS.metadata, ({ socket }) => socket.destroy());
  await expect(observer.waitForIsr(ORDERS, 2, 0)).rejects.toThrow("Node 2 is unavailable");
  expect((await observer.diagnose("orders", [])).sentences.join()).toContain(
    "Node 2 is unavailable",
  );
});

test("an error does not list the brokers that have not responded to a concurrent call", async () => {
  const { observer, leader } = await observeTwoBrokers();
  const error = observer.readTopic("orders", "utf8", 0).catch(String);
  const isReading = () => leader.requests.some((each) => /^(ListOffsets|Fetch)/.test(each));
  await until(isReading, "the read has finished its survey");

  leader.on(APIS.metadata, () => undefined);
  await expect(observer.leaderOf(ORDERS, 0)).rejects.toThrow("Node 1 is unavailable");
  for (const socket of leader.sockets) socket.destroy();

  expect(await error).toContain("cannot be read from its leader");
  expect(await error).not.toContain("is unavailable");
});

test("the end offset is the leader's, even while a follower in the ISR is silent", async () => {
  const { observer, leader, other, brokers } = await observeTwoBrokers();
  const partition = { partitionIndex: 0, errorCode: 0 };
  const partitions = [{ ...partition, leaderId: 1, replicaNodes: [1, 2], isrNodes: [1, 2] }];
  const topics = [{ errorCode: 0, name: "orders", topicId: ZERO_UUID, partitions }];
  leader.on(APIS.metadata, ({ respond }) => respond({ brokers, topics }));
  leader.on(APIS.listOffsets, ({ respond }) =>
    respond({ topics: [{ name: "orders", partitions: [{ ...partition, offset: 7 }] }] }),
  );
  const fetched = { ...partition, highWatermark: 5, records: null };
  leader.on(APIS.fetch, ({ respond }) =>
    respond({ responses: [{ topic: "orders", partitions: [fetched] }] }),
  );
  other.on(APIS.metadata, ({ socket }) => socket.destroy());
  expect(await observer.partitionsOf("orders")).toEqual([{ leader: 1, logEndOffset: 7 }]);
});

test("a topic does not count as new while a silent broker may have it", async () => {
  const { observer, leader, other, brokers } = await observeTwoBrokers();
  const unknown = { errorCode: errorCode("UNKNOWN_TOPIC_OR_PARTITION"), name: "orders" };
  const topics = [{ ...unknown, topicId: ZERO_UUID, partitions: [] }];
  other.on(APIS.metadata, ({ respond }) => respond({ brokers, topics }));
  leader.on(APIS.metadata, ({ socket }) => socket.destroy());
  expect(await observer.partitionsOf("orders")).toBeNull();
});
