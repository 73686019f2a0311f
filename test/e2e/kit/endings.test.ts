import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { describe, expect, onTestFinished, test } from "vitest";
import { ignore } from "../../../src/base/ignore.ts";
import { type Cluster, connectCluster, observeCluster, startCluster } from "../../../src/index.ts";
import { outputOf } from "../../support/programs.ts";

// What ends in the test's own process when a cluster ends, or when a fault or a traffic is disposed.

const LONG = { timeoutMs: 600_000 };
const CLOSED = { status: "rejected", reason: { code: "CLOSED" } };

const acknowledge = (): Promise<void> => Promise.resolve();

async function start(signal?: AbortSignal): Promise<Cluster> {
  const cluster = await startCluster({ nodes: 1, topics: { orders: {} }, signal });
  onTestFinished(() => cluster.close());
  return cluster;
}

function killSupervisor(cluster: Cluster): void {
  const args = ["-o", "ppid=", "-p", String(cluster.node(1).pid)];
  process.kill(Number(execFileSync("ps", args, { encoding: "utf8" })), "SIGKILL");
}

describe("the pending waits reject with CLOSED", () => {
  const endings: [string, (cluster: Cluster, controller: AbortController) => unknown][] = [
    ["its signal", (_, controller) => controller.abort()],
    ["close()", (cluster) => cluster.close()],
    ["its control URL", async (cluster) => (await connectCluster(cluster.controlUrl)).close()],
    ["the death of its supervisor", killSupervisor],
  ];

  test.each(endings)("if a cluster ends through %s", async (_, end) => {
    const controller = new AbortController();
    const cluster = await start(controller.signal);
    const waits: Promise<unknown>[] = [];
    for (const each of [await connectCluster(cluster.controlUrl), cluster]) {
      const sending = each.keepSending("orders", acknowledge);
      const stopping = each.keepSending("orders", acknowledge, { sink: () => [] });
      await stopping.waitForAcks(1);
      waits.push(sending.waitForFailures(1, LONG), stopping.stop(LONG));
      const fault = await each.injectRequestFault({ api: "EndTxn", action: "drop-response" });
      waits.push(
        fault.waitForHit(LONG),
        each.waitForLeaderChange("orders", 0, { from: 1, ...LONG }),
        each.scenario("lost-ack", LONG),
      );
    }
    const results = Promise.allSettled(waits);
    await end(cluster, controller);
    expect(await results).toMatchObject(waits.map(() => CLOSED));
  });

  test("if a connected cluster ends while its traffic makes no call", async () => {
    const cluster = await start();
    const traffic = (await connectCluster(cluster.controlUrl)).keepSending("orders", acknowledge);
    await traffic.waitForAcks(1);
    const results = Promise.allSettled([traffic.waitForFailures(1, LONG), cluster.close()]);
    expect((await results)[0]).toMatchObject(CLOSED);
  });

  test("if an observed cluster is closed", async () => {
    const observed = await observeCluster({ brokers: (await start()).brokers });
    const results = Promise.allSettled([
      observed.keepSending("orders", acknowledge).waitForFailures(1, LONG),
      observed.waitForIsr("orders", { size: 2, ...LONG }),
    ]);
    await observed.close();
    expect(await results).toMatchObject([CLOSED, CLOSED]);
  });
});

test("a broken connection to the control API does not end a traffic", async () => {
  const url = new URL((await start()).controlUrl);
  const port = Number(url.port);
  let isBreaking = false;
  const relay = createServer((socket) => {
    if (isBreaking) socket.resetAndDestroy();
    else socket.pipe(connect(port, url.hostname).on("error", ignore)).pipe(socket);
    socket.on("error", ignore);
  });
  await once(relay.listen(0, url.hostname), "listening");
  onTestFinished(() => void relay.close());
  url.port = String((relay.address() as AddressInfo).port);
  const cluster = await connectCluster(url.href);
  await using traffic = cluster.keepSending("orders", acknowledge);
  await traffic.waitForAcks(1);

  isBreaking = true;
  await expect(cluster.status()).rejects.toMatchObject({ code: "CLOSED" });
  isBreaking = false;

  await expect(traffic.waitForAcks(1)).resolves.toBeUndefined();
});

describe("a node:test file exits, without an unhandled rejection", () => {
  const run = (body: string): Promise<string> => {
    const script = `
      import { test } from "node:test";
      import { startCluster } from "./dist/lib/index.mjs";
      const options = { nodes: 1, topics: { orders: {} } };
      const send = () => Promise.resolve();
      test("leaves work behind", async (t) => { ${body} });`;
    return outputOf("node", ["--input-type=module", "--test-reporter=tap", "--eval", script]);
  };

  test("if its signal closes the cluster during a traffic and a scenario", async () => {
    const output = await run(`
      const cluster = await startCluster({ ...options, signal: t.signal });
      const notYetAwaited = cluster.scenario("lost-ack");
      await cluster.keepSending("orders", send, { sink: () => [] }).waitForAcks(1);`);
    expect(output).toContain("# pass 1");
    expect(output).not.toContain("unhandledRejection");
  });

  test("if it disposes a traffic, and leaves the cluster open", async () => {
    const output = await run(`
      const cluster = await startCluster(options);
      await using traffic = cluster.keepSending("orders", send, { sink: () => [] });
      await traffic.waitForAcks(1);`);
    expect(output).toContain("# pass 1");
  });
});

describe("await using", () => {
  test("removes a fault, also from a paused node", async () => {
    const cluster = await start();
    {
      await using _request = await cluster.injectRequestFault({ action: "drop-response" });
      await using _disk = await cluster
        .node(1)
        .injectDiskFault({ fault: { kind: "error" }, path: "none" });
      await cluster.node(1).pause();
    }
    await cluster.node(1).resume();
    expect((await cluster.status()).faults).toEqual([]);
  });

  test("keeps the test's own error, although a send hangs and the cluster has closed", async () => {
    const cluster = await start();
    const own = new Error("The test's own error");
    const failing = async (): Promise<void> => {
      const sent = Promise.withResolvers<null>();
      await using _fault = await cluster.injectRequestFault({ action: "drop-response" });
      await using _traffic = cluster.keepSending(
        "orders",
        () => new Promise(() => sent.resolve(null)),
      );
      await sent.promise;
      await cluster.close();
      throw own;
    };
    await expect(failing()).rejects.toBe(own);
  });
});
