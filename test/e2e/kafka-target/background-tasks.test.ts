// Which config drives a background task, on Apache Kafka and in the `kafka` profile. An interval of
// an hour stands for "not during this test".
import kafkajs from "kafkajs";
import { describe, expect, onTestFinished, test } from "vitest";
import { type ClusterOptions, startCluster } from "../../../src/index.ts";
import { Clients, eventually, send } from "./anomaly-clients.ts";
import { FAST_START } from "./support.ts";

const HOUR_MS = 3_600_000;
const SLOW = { timeoutMs: 120_000 };

describe.each([
  ["Apache Kafka", { target: "kafka" }],
  ["the kafka profile", { profile: "kafka" }],
] as const)("%s", (_name, target) => {
  async function start(options: Pick<ClusterOptions, "nodes" | "config" | "topics">) {
    const config = { ...FAST_START, ...options.config };
    const cluster = await startCluster({ nodes: 1, ...target, ...options, config, ...SLOW });
    const clients = new Clients(cluster);
    onTestFinished(() => clients.close().finally(() => cluster.close()));
    return { cluster, clients };
  }

  test("applies retention to a compact,delete topic in each round of the log cleaner", async () => {
    const { cluster, clients } = await start({
      config: { "log.initial.task.delay.ms": HOUR_MS, "log.cleaner.backoff.ms": HOUR_MS },
      topics: { windows: { config: { "cleanup.policy": "compact,delete" } }, plain: {} },
    });
    const producer = await clients.producer();
    const expired = { key: "k", value: "v", timestamp: String(Date.now() - 30 * 24 * HOUR_MS) };
    const admin = await clients.admin();
    const configEntries = [{ name: "log.cleaner.backoff.ms", value: "100" }];
    await admin.alterConfigs({
      validateOnly: false,
      resources: [{ type: kafkajs.ConfigResourceTypes.BROKER, name: "1", configEntries }],
    });

    for (let round = 0; round < 2; round += 1) {
      for (const topic of ["plain", "windows"]) await producer.send({ topic, messages: [expired] });
      await eventually(async () => expect(await cluster.readTopic("windows")).toEqual([]));
    }
    expect(await cluster.readTopic("plain")).toHaveLength(2);
  });

  test("does not abort a timed-out transaction when its coordinator loads", async () => {
    const { cluster, clients } = await start({
      config: {
        "transaction.abort.timed.out.transaction.cleanup.interval.ms": HOUR_MS,
        "transaction.state.log.num.partitions": 1,
      },
      topics: { orders: {} },
    });
    const producer = await clients.producer({ transactionalId: "late", transactionTimeout: 1 });
    const transaction = await producer.transaction();
    await send(transaction, "orders", "a");
    await cluster.node(1).restart(SLOW);
    // kafkajs retries InitProducerId while the coordinator loads, but not EndTxn.
    await (await clients.producer({ transactionalId: "other" })).transaction();

    await transaction.commit();
    await eventually(async () => expect(await clients.read("orders")).toEqual(["a"]));
  });

  test("does not elect uncleanly when a controller becomes active", async () => {
    const broker = { roles: ["broker"] } as const;
    const { cluster } = await start({
      nodes: [broker, broker, { roles: ["controller"] }],
      config: { "unclean.leader.election.interval.ms": HOUR_MS },
      topics: { orders: { replicas: [1, 2] } },
    });
    await cluster.node(2).stop();
    await cluster.node(1).stop();
    await cluster.node(2).start(SLOW);
    await cluster.configureTopic("orders", { "unclean.leader.election.enable": true }, SLOW);
    await cluster.node(3).restart(SLOW);

    // A broker that knows this topic knows everything that the controller did before.
    await cluster.createTopic("later", { replicas: [2], ...SLOW });
    const { partitions } = await cluster.status();
    expect(partitions.find(({ topic }) => topic === "orders")).toMatchObject({ leader: null });
  });
});
