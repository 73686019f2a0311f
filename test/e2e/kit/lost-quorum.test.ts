// The textbook test of min.insync.replicas kills two of three brokers, which by default are also the controllers.
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { sendOnce } from "./kafkajs.ts";

const NOW = { timeoutMs: 0 };
const topics = { orders: { replicas: [1, 2, 3] }, offline: { replicas: [2] } };

describe("after two of three nodes are killed", () => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = await startCluster({ profile: "durable", topics });
    await cluster.node(2).kill();
    await cluster.node(3).kill();
    return () => cluster.close();
  });

  const waits = {
    waitForIsr: () => cluster.waitForIsr("orders", 0, { size: 1, ...NOW }),
    waitForLeaderChange: () => cluster.waitForLeaderChange("orders", 0, { from: 1, ...NOW }),
    waitUntilHealthy: () => cluster.waitUntilHealthy(NOW),
    controller: () => cluster.controller(NOW),
    leaderOf: () => cluster.leaderOf("offline", 0, NOW),
    readTopic: () => cluster.readTopic("offline", NOW),
    createTopic: () => cluster.createTopic("new", NOW),
    electUnclean: () => cluster.electUnclean("offline", 0, NOW),
  };

  test.for(Object.entries(waits))("the timeout of %s names the quorum", async ([, wait]) => {
    await expect(wait()).rejects.toThrow(
      /^Timed out .* quorum is lost.* Node 2 was killed. Node 3 was killed.* a separate controller/,
    );
  });

  test("an audit that waits in vain for a partition names the quorum", async () => {
    const { doubts } = await cluster.audit(NOW);
    expect(doubts.map(({ reason }) => reason).join(" ")).toMatch(
      /quorum is lost.* a separate controller/,
    );
  });

  test("the ISR shrinks in the cluster that the timeout recommends", async () => {
    const broker = { roles: ["broker"] } as const;
    const nodes = [broker, broker, broker, { roles: ["controller"] }] as const;
    const separate = await startCluster({ profile: "durable", nodes, topics });
    onTestFinished(() => separate.close());
    await separate.node(2).kill();
    await separate.node(3).kill();

    expect(await separate.waitForIsr("orders", 0, { size: 1 })).toMatchObject({ isr: [1] });
    await expect(sendOnce(separate.node(1), "orders", "a")).rejects.toThrow(
      "fewer in-sync replicas",
    );
    await expect(separate.waitForIsr("orders", 0, { size: 3, ...NOW })).rejects.toThrow(
      /and the ISR \[1\]\.$/,
    );
  });
});
