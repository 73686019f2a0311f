import { expect, onTestFinished, test } from "vitest";
import { observeCluster, type ObserveOptions, startCluster } from "../../../src/index.ts";
import { FAST_FAILOVER, sendOnce } from "./kafkajs.ts";

const AT_ONCE = { timeoutMs: 0 };

function failure(code: string, text: string) {
  return { code, message: expect.stringContaining(text) as string };
}

async function observe(options: ObserveOptions) {
  const observed = await observeCluster(options);
  onTestFinished(() => observed.close());
  return observed;
}

test("does not believe an isolated leader, even if it is the only bootstrap server", async () => {
  const topics = { orders: { replicas: [1, 2, 3] } };
  await using cluster = await startCluster({ profile: "kafka", config: FAST_FAILOVER, topics });
  await cluster.isolate(1);
  const { leader } = await cluster.waitForLeaderChange("orders", 0, { from: 1 });
  await sendOnce(cluster.node(leader!), "orders", "after the election");

  const observed = await observe({ brokers: [cluster.node(1).address] });
  expect(await observed.leaderOf("orders")).toEqual({ id: leader });
  expect((await observed.waitForIsr("orders", 0, { size: 2 })).isr).not.toContain(1);
  expect(await observed.readTopic("orders")).toMatchObject([{ value: "after the election" }]);

  for (const id of [2, 3]) await cluster.node(id).pause();
  const stale = failure("TIMEOUT", "node 2 or 3 is in the ISR, does not respond");
  await expect(observed.readTopic("orders", { timeoutMs: 3000 })).rejects.toMatchObject(stale);
  await expect(observed.leaderOf("orders", 0, { timeoutMs: 3000 })).rejects.toMatchObject(stale);
});

test("reads while a follower is dead, and from brokers that are slow", async () => {
  await using cluster = await startCluster({
    profile: "durable",
    config: FAST_FAILOVER,
    topics: { orders: { replicas: [1, 2, 3] } },
  });
  await sendOnce(cluster.node(1), "orders", "a");
  const observed = await observe({ brokers: cluster.brokers });
  await cluster.injectRequestFault({ api: "Metadata", action: "delay-response", delayMs: 1200 });
  await cluster.node(3).kill();
  expect(await observed.readTopic("orders")).toMatchObject([{ value: "a" }]);
});

test("reads everything while all brokers are still starting", async () => {
  await using cluster = await startCluster({ profile: "durable", topics: { orders: {} } });
  await sendOnce(await cluster.leaderOf("orders"), "orders", "a");
  const observed = await observe({ brokers: cluster.brokers });
  await cluster.kill();
  const [records] = await Promise.all([
    observed.readTopic("orders", { timeoutMs: 90_000 }),
    cluster.start(),
  ]);
  expect(records).toMatchObject([{ value: "a" }]);
});

test("names what is wrong with a topic or an address, and creates no topic", async () => {
  await using cluster = await startCluster({
    profile: "durable",
    nodes: 1,
    topics: { orders: {} },
  });
  const { brokers } = cluster;
  const observed = await observe({ brokers });
  await expect(observed.readTopic("odrers")).rejects.toMatchObject(
    failure("NOT_FOUND", '"odrers"'),
  );
  await expect(cluster.readTopic("odrers")).rejects.toMatchObject({ code: "NOT_FOUND" });
  await expect(observed.leaderOf("orders", 1)).rejects.toMatchObject(
    failure("NOT_FOUND", "orders has partition 0"),
  );
  await expect(observed.waitForIsr("orders", 0, 1 as never)).rejects.toMatchObject({
    code: "INVALID_ARGUMENT",
  });

  await cluster.kill();
  await expect(observeCluster({ brokers, ...AT_ONCE })).rejects.toMatchObject(
    failure(
      "TIMEOUT",
      `No broker responds. Cannot connect to the broker at ${brokers[0]} (ECONNREFUSED)`,
    ),
  );
});

test("names the advertised addresses if only those cannot be reached", async () => {
  await using cluster = await startCluster({ profile: "durable", nodes: 1, topics: {} });
  await cluster.advertise({ 1: "127.0.0.1:1" });
  await expect(
    observeCluster({ brokers: [cluster.node(1).address], timeoutMs: 3000 }),
  ).rejects.toMatchObject(
    failure("TIMEOUT", "The brokers advertise [127.0.0.1:1], and none of these addresses responds"),
  );
});

test("connects with TLS and SASL, and says why it cannot", async () => {
  const security = { tls: true, sasl: "scram-sha-256", users: { app: "secret" } } as const;
  await using cluster = await startCluster({
    profile: "durable",
    nodes: 1,
    security,
    topics: { orders: {} },
  });
  const options = { brokers: cluster.brokers, tls: { ca: cluster.credentials.ca! } };
  const sasl = { mechanism: "scram-sha-256", username: "app", password: "secret" } as const;
  expect(await (await observe({ sasl, ...options })).readTopic("orders")).toEqual([]);
  await expect(
    observeCluster({ sasl: { ...sasl, password: "wrong" }, ...options }),
  ).rejects.toMatchObject(failure("INVALID_ARGUMENT", "Cannot authenticate to the broker"));
});

test.for([
  [undefined, "expected object"],
  [{ brokers: "a:1" }, "brokers: expected array"],
  [{ brokers: [] }, "at least one HOST:PORT"],
  [{ brokers: ["a:1,b:2"] }, 'brokers[0]: expected one HOST:PORT, but got "a:1,b:2"'],
  [{ brokers: ["a:1"], ssl: {} }, 'unknown option "ssl"; did you mean "tls"?'],
  [{ brokers: ["a:1"], sasl: { mechanism: "PLAIN" } }, "plain"],
] as const)("rejects the options %j", async ([options, message]) => {
  await expect(observeCluster(options as never)).rejects.toMatchObject(
    failure("INVALID_ARGUMENT", message),
  );
});
