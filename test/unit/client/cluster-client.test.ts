import { expect, onTestFinished, test } from "vitest";
import { type Broker, ClusterClient } from "../../../src/client/cluster-client.ts";
import { Deadline } from "../../../src/client/wait.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { KafkaError } from "../../../src/protocol/errors/kafka-error.ts";
import { FakeBroker } from "./fake-broker.ts";

const HEARTBEAT = { groupId: "g", generationId: 1, memberId: "m" };
const ORDERS = { topic: "orders", partition: 0 };

const deadline = (timeoutMs = 60_000) => new Deadline(new AbortController().signal, timeoutMs);

/** Two brokers. `state.leaderId` is both the leader of orders-0 and the coordinator. */
async function start() {
  const fakes = [await FakeBroker.start(), await FakeBroker.start()] as const;
  const brokers = fakes.map(({ address }, nodeId) => ({ nodeId, rack: null, ...address }));
  const state = { leaderId: 0, errorCode: 0 };
  for (const fake of fakes) {
    fake.on(APIS.heartbeat, ({ respond }) => respond({ errorCode: 0 }));
    fake.on(APIS.findCoordinator, ({ respond }) => {
      respond({ ...brokers[state.leaderId], errorCode: state.errorCode, coordinators: [] });
    });
    fake.on(APIS.metadata, ({ respond }) => {
      const { leaderId, errorCode } = state;
      const replicas = { replicaNodes: [], isrNodes: [], offlineReplicas: [] };
      const partitions = [{ errorCode: 0, partitionIndex: 0, leaderId, ...replicas }];
      respond({ brokers, topics: [{ errorCode, name: "orders", partitions }] });
    });
  }
  const bootstrapServers = [fakes[0].address];
  const client = new ClusterClient({ bootstrapServers, clientId: "test", timeoutMs: 60_000 });
  onTestFinished(() => client.close());
  return { fakes, state, client };
}

async function heartbeat({ nodeId, send }: Broker): Promise<number> {
  const { errorCode } = await send(APIS.heartbeat, 4, HEARTBEAT);
  if (errorCode !== 0) throw new KafkaError("NOT_LEADER_OR_FOLLOWER");
  return nodeId;
}

test("reuses a connection, and replaces one that has failed", async () => {
  const { fakes, client } = await start();
  const broker = { nodeId: 0, send: client.senderTo(fakes[0].address) };
  await heartbeat(broker);
  fakes[0].on(APIS.heartbeat, ({ socket }) => socket.write("garbage"));
  await expect(heartbeat(broker)).rejects.toMatchObject({ code: "TIMEOUT" });
  expect(fakes[0].sockets).toHaveLength(1);
  await client.metadata(null);
  expect(fakes[0].sockets).toHaveLength(2);
});

test("a request that hangs delays no other, and is rejected by close", async () => {
  const { fakes, client } = await start();
  let hanging: Promise<unknown> | undefined;
  await new Promise((resolve) => {
    hanging = heartbeat({
      nodeId: 0,
      send: client.senderTo(fakes[0].on(APIS.heartbeat, resolve).address),
    });
  });
  await client.metadata(null);
  client.close();
  await expect(hanging).rejects.toMatchObject({ code: "CLOSED" });
  await expect(client.withLeader(deadline(), ORDERS, heartbeat)).rejects.toMatchObject({
    code: "CLOSED",
  });
});

test("uses a broker from the metadata when the bootstrap server fails", async () => {
  const { fakes, client } = await start();
  await client.metadata(null);
  fakes[0].on(APIS.metadata, ({ socket }) => socket.end());
  await client.metadata(null);
  expect(client.preferredBroker?.nodeId).toBe(1);
});

test.each([
  ["leader", "disconnects"],
  ["leader", "returns a retriable error"],
  ["coordinator", "disconnects"],
])("finds the new %s when the old one %s", async (role, failure) => {
  const { fakes, state, client } = await start();
  fakes[0].on(APIS.heartbeat, ({ socket, respond }) => {
    state.leaderId = 1;
    if (failure === "disconnects") socket.end();
    else respond({ errorCode: 6 });
  });
  const nodeId =
    role === "leader"
      ? await client.withLeader(deadline(), ORDERS, heartbeat)
      : await client.withCoordinator(deadline(), { type: "group", key: "g" }, heartbeat);
  expect(nodeId).toBe(1);
});

test("reports the last reason at the deadline", async () => {
  const { state, client } = await start();
  state.leaderId = -1;
  await expect(client.withLeader(deadline(0), ORDERS, heartbeat)).rejects.toThrow(
    "Timed out after 0 ms waiting for the leader of orders-0. The metadata lists no leader.",
  );
});

test("does not retry after an authorization error", async () => {
  const { state, client } = await start();
  state.errorCode = new KafkaError("TOPIC_AUTHORIZATION_FAILED").code;
  await expect(client.withLeader(deadline(), ORDERS, heartbeat)).rejects.toMatchObject({
    code: "INVALID_STATE",
    message: "Cannot use the leader of orders-0: Topic authorization failed.",
  });
});
