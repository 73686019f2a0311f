import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, connect } from "node:net";
import { pipeline } from "node:stream";
import { createServer } from "node:tls";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { ignore } from "../../../src/base/ignore.ts";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { portOf, START_TIMEOUT_MS } from "../../support/clusters.ts";
import { ConsoleClient, startConsole, valuesOf } from "../../support/console-client.ts";
import { FAST_FAILOVER, send } from "./kafkajs.ts";

const CERTIFICATES = "test/support/certificates";
const WAIT = { timeoutMs: START_TIMEOUT_MS };

let cluster: Cluster;

beforeAll(async () => {
  cluster = await startCluster({
    profile: "durable",
    config: FAST_FAILOVER,
    topics: { orders: {} },
    ...WAIT,
  });
});

afterAll(() => cluster.close());

describe("holdfast console", () => {
  test("keeps responding while a leader is paused, and follows the election", async () => {
    const { cli, api } = await startConsole(cluster.bootstrapServers);
    const id = { topic: "orders", partition: 0 };
    await send(cluster, id.topic, "v");
    await api.until("overview", {}, ({ nodes }) => {
      expect(nodes.map(({ isOnline }) => isOnline)).toEqual([true, true, true]);
    });
    const leader = await cluster.leaderOf(id.topic, id.partition);

    await leader.pause();
    onTestFinished(() => leader.resume());
    await api.until("partition", id, ({ logs, problems }) => {
      expect(problems).toContain("under-replicated");
      const paused = { nodeId: leader.id, role: "out-of-sync", state: null, offsets: null };
      expect(logs).toContainEqual(paused);
      const offsets = logs.find(({ role }) => role === "leader")?.offsets;
      expect(offsets).toMatchObject({ logStartOffset: 0, fsyncedOffset: null });
      expect(offsets?.highWatermark).toBeGreaterThan(0);
    });
    expect(valuesOf(await api.readAll({ ...id, from: "newest" }))).toContain("v");
    await api.until("timeline", {}, ({ events }) =>
      events.some(({ description }) => description === `Broker ${leader.id} is offline`),
    );

    await leader.resume();
    await api.until("partitions", { problem: "any" }, ({ total }) => total === 0);
    expect(await api.call("session", {})).toMatchObject({ hasControlApi: false });
    expect((await fetch(`${api.url}v1/kill`, { method: "POST" })).status).toBe(404);
    const anonymous = new ConsoleClient(new URL(api.url).origin);
    await expect(anonymous.call("session", {})).rejects.toMatchObject({ code: "FORBIDDEN" });
    cli.child.kill("SIGINT");
    expect(await cli.exited).toMatchObject({ code: 0, stderr: "" });
  });

  test("does not believe a broker that is cut off from the controller", async () => {
    await cluster.waitUntilHealthy(WAIT);
    const { api } = await startConsole(cluster.bootstrapServers);
    await api.until("overview", {}, ({ quorum }) => quorum !== null);
    // The console reads from the first bootstrap server, which goes on serving its old metadata.
    await cluster.isolate(cluster.node(1));
    onTestFinished(() => cluster.heal());
    await api.until("overview", {}, ({ nodes, problemCounts }) => {
      expect(nodes.map(({ isOnline }) => isOnline)).toEqual([false, true, true]);
      expect(problemCounts?.["under-replicated"]).toBeGreaterThan(0);
    });
  });

  test("connects with TLS, and only to a broker that it trusts", async () => {
    const [cert, key] = ["pem", "key"].map((type) =>
      readFileSync(`${CERTIFICATES}/cluster-node.${type}`),
    );
    const proxy = createServer({ cert, key }, (client) => {
      pipeline(client, connect(portOf(cluster.node(2)), "127.0.0.1"), client, ignore);
    });
    onTestFinished(() => void proxy.close());
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    const options = `127.0.0.1:${(proxy.address() as AddressInfo).port} --tls`;

    const env = { NODE_EXTRA_CA_CERTS: `${CERTIFICATES}/cluster-authority.pem` };
    const trusting = await startConsole(options, { env });
    await trusting.api.until("topics", {}, ({ items }) => items[0]?.name === "orders");
    const { api } = await startConsole(options);
    await api.until("overview", {}, ({ connection }) => {
      expect(connection.problem).toContain("UNABLE_TO_VERIFY_LEAF_SIGNATURE");
    });
  });
});
