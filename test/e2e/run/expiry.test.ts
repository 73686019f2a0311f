import { randomUUID } from "node:crypto";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { ClusterClient } from "../../../src/client/cluster-client.ts";
import { type OwnedCluster, startTarget } from "../../../src/kit/control/client/start-cluster.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { errorName } from "../../../src/protocol/errors/kafka-error.ts";
import type { TriggerApi } from "../../../src/faults/model/fault-target.ts";
import { START_TIMEOUT_MS } from "../../support/clusters.ts";
import { until } from "../../support/until.ts";

const LONG_MS = 600_000;

let owned: OwnedCluster;

beforeAll(async () => {
  const config = { "group.initial.rebalance.delay.ms": 0 };
  owned = await startTarget({
    profile: "durable",
    nodes: 1,
    config,
    topics: { orders: {} },
    timeoutMs: START_TIMEOUT_MS,
  });
});

afterAll(() => owned.cluster.close());

/** Returns the sender of a client with one connection. All clients have the same id, as instances do. */
function connect() {
  const [host, port] = owned.cluster.bootstrapServers.split(":");
  const client = new ClusterClient({ clientId: "app", timeoutMs: LONG_MS });
  onTestFinished(() => client.close());
  return client.senderTo({ host: host!, port: Number(port) });
}

/** Holds the request that `send` sends, and expires its sender. Resolves with the groups and the response's error. */
async function expireAt(
  api: TriggerApi,
  send: () => Promise<{ errorCode: number }>,
  abortsTransactions = true,
) {
  const session = await owned.target.open({ scenario: null, apis: [api] });
  const response = send();
  const { clientPort } = (await session.next({ apis: [api], timeoutMs: LONG_MS }))!;
  const expirer = api === "EndTxn" ? owned.target : session;
  const groups = await expirer.expireClients({ clientPorts: [clientPort], abortsTransactions });
  await session.close();
  return { groups, error: errorName((await response).errorCode) };
}

/** Repeats a request while its coordinator is loading. */
async function succeeded<T extends { errorCode: number }>(send: () => Promise<T>): Promise<T> {
  let response = await send();
  await until(
    async () => response.errorCode === 0 || (response = await send()).errorCode === 0,
    "it succeeds",
  );
  return response;
}

test("expires a static member of a classic group", async () => {
  const send = connect();
  const member = { groupId: "classic", groupInstanceId: "a" };
  const { memberId, generationId } = await succeeded(() =>
    send(APIS.joinGroup, 5, {
      ...member,
      memberId: "",
      sessionTimeoutMs: LONG_MS,
      rebalanceTimeoutMs: LONG_MS,
      protocolType: "test",
      protocols: [{ name: "test", metadata: Buffer.alloc(0) }],
    }),
  );
  const heartbeat = () => send(APIS.heartbeat, 3, { ...member, memberId, generationId });
  expect(await expireAt("Heartbeat", heartbeat)).toEqual({
    groups: ["classic"],
    error: "UNKNOWN_MEMBER_ID",
  });
});

test.for([null, "static"])(
  "expires only the sender under the consumer protocol, with instance id %s",
  async (id) => {
    const groupId = `consumer-${id}`;
    const join = async (instanceId: string | null) => {
      const send = connect();
      const member = { groupId, memberId: randomUUID(), instanceId };
      const { memberEpoch } = await succeeded(() =>
        send(APIS.consumerGroupHeartbeat, 1, {
          ...member,
          memberEpoch: 0,
          rebalanceTimeoutMs: LONG_MS,
          subscribedTopicNames: ["orders"],
          topicPartitions: [],
        }),
      );
      return () => send(APIS.consumerGroupHeartbeat, 1, { ...member, memberEpoch });
    };
    const dead = await join(id);
    const alive = await join(null);
    expect(await expireAt("ConsumerGroupHeartbeat", dead)).toEqual({
      groups: [groupId],
      error: "UNKNOWN_MEMBER_ID",
    });
    expect(errorName((await alive()).errorCode)).toBe("NONE");
  },
);

test.for<[string, number, boolean, string]>([
  ["aborts the transaction of a dead producer", 60_000, true, "PRODUCER_FENCED"],
  ["keeps the transaction of a frozen producer", 60_000, false, "NONE"],
  ["keeps a transaction whose timeout is meant to outlast a restart", LONG_MS, true, "NONE"],
])("%s", async ([transactionalId, transactionTimeoutMs, abortsTransactions, error]) => {
  const send = connect();
  const { producerId, producerEpoch } = await succeeded(() =>
    send(APIS.initProducerId, 2, { transactionalId, transactionTimeoutMs }),
  );
  const producer = { transactionalId, producerId, producerEpoch };
  await succeeded(() => send(APIS.addOffsetsToTxn, 3, { ...producer, groupId: "billing" }));
  const commit = () => send(APIS.endTxn, 3, { ...producer, committed: true });
  expect(await expireAt("EndTxn", commit, abortsTransactions)).toEqual({ groups: [], error });
});

test("times out only an open transaction, and lets its producer recover with its old epoch", async () => {
  const send = connect();
  const init = { transactionalId: "slow", transactionTimeoutMs: 60_000 };
  const { producerId, producerEpoch } = await succeeded(() => send(APIS.initProducerId, 2, init));
  const producer = { transactionalId: "slow", producerId, producerEpoch };
  const addOffsets = async () => {
    const apis = ["AddOffsetsToTxn"] as const;
    const session = await owned.target.open({ scenario: null, apis });
    const response = send(APIS.addOffsetsToTxn, 3, { ...producer, groupId: "billing" });
    const request = (await session.next({ apis, timeoutMs: LONG_MS }))!;
    const hasExpired = await session.expire("expire-transaction", request);
    await session.close();
    return [hasExpired, errorName((await response).errorCode)];
  };
  expect(await addOffsets()).toEqual([false, "NONE"]);
  expect(await addOffsets()).toEqual([true, "PRODUCER_FENCED"]);
  const recovered = await send(APIS.initProducerId, 4, { ...init, ...producer });
  expect(errorName(recovered.errorCode)).toBe("NONE");
});
