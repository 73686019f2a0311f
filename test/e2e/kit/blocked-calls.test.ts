// Calls that directly follow a fault, on layouts other than three combined nodes. lost-quorum.test.ts has those.
import { expect, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { FAST_FAILOVER, send } from "./kafkajs.ts";

const TWO_BROKERS = [
  { roles: ["broker"] },
  { roles: ["broker"] },
  { roles: ["controller"] },
] as const;
/** Longer than a test may take. */
const FOREVER = { timeoutMs: 3_600_000 };

function blocked(pattern: RegExp) {
  return { code: "INVALID_STATE", message: expect.stringMatching(pattern) as string };
}

async function valuesOf(cluster: Cluster, topic: string) {
  return (await cluster.readTopic(topic, FOREVER)).map(({ value }) => value);
}

test("a read waits for uncommitted records, and below min ISR rejects with a remedy that works", async () => {
  const strict = { replicas: [1, 2], config: { "min.insync.replicas": 2 } };
  const topics = { orders: { replicas: [1, 2] }, strict };
  await using cluster = await startCluster({
    profile: "durable",
    nodes: TWO_BROKERS,
    config: FAST_FAILOVER,
    topics,
  });
  const producer = kafkaClient(cluster.node(1).address).producer();
  await producer.connect();
  await cluster.node(2).kill();
  for (const topic of Object.keys(topics))
    await producer.send({ topic, acks: 1, messages: [{ value: "a" }] });
  await producer.disconnect();
  expect(await valuesOf(cluster, "orders")).toEqual(["a"]);

  const remedy = /min.insync.replicas is 2 .* Node 2 was killed. Start, resume or reconnect/;
  const [{ doubts }] = await Promise.all([
    cluster.audit(FOREVER),
    expect(valuesOf(cluster, "strict")).rejects.toMatchObject(blocked(remedy)),
    expect(cluster.moveLeader("orders", 0, { to: 2, ...FOREVER })).rejects.toMatchObject(
      blocked(/Node 2 was killed. Start or resume it first/),
    ),
  ]);
  expect(doubts.map(({ reason }) => reason).join(" ")).toMatch(remedy);

  const [values] = await Promise.all([valuesOf(cluster, "strict"), cluster.node(2).start()]);
  expect(values).toEqual(["a"]);
});

test("calls reject without the only controller, unless it is being started, and after its wipe", async () => {
  await using cluster = await startCluster({
    profile: "durable",
    nodes: TWO_BROKERS,
    config: FAST_FAILOVER,
  });
  const controller = cluster.node(3);
  await controller.kill();
  await expect(cluster.createTopic("a", FOREVER)).rejects.toMatchObject(blocked(/quorum is lost/));
  // Each call keeps the start waiting for a while.
  await Promise.all([cluster.createTopic("a"), cluster.createTopic("b"), controller.start()]);

  await controller.wipeDisk();
  await controller.start();
  await expect(cluster.waitUntilHealthy(FOREVER)).rejects.toMatchObject(
    blocked(/Node 1 does not follow the active controller.* also wipe and start node 1, 2/),
  );
  for (const id of [1, 2]) await cluster.node(id).wipeDisk();
  await cluster.start();
  await cluster.waitUntilHealthy();
});

test("one of two controllers cannot return after a wipe, and the wipe of both is an audited loss", async () => {
  await using cluster = await startCluster({
    profile: "durable",
    nodes: 2,
    topics: { orders: {} },
  });
  await send(cluster, "orders", "a");
  await cluster.node(2).wipeDisk();
  await expect(cluster.node(2).start(FOREVER)).rejects.toMatchObject(
    blocked(/quorum cannot recover.* Node 2 has lost its vote.* wipe all nodes/),
  );
  for (const node of cluster.nodes) await node.wipeDisk();
  await cluster.start();
  expect(cluster.nodes).toContain(await cluster.coordinatorOf({ group: "billing" }));
  expect(await cluster.audit(FOREVER)).toMatchObject({
    verdict: "failed",
    findings: [{ kind: "lost", count: 1, fault: { kind: "wipe-disk" } }],
  });
});
