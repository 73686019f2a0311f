import { spawn } from "node:child_process";
import { getEventListeners, once } from "node:events";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { pipeline } from "node:stream";
import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import {
  type Cluster,
  type ClusterOptions,
  connectCluster,
  startCluster,
} from "../../../src/index.ts";
import { until } from "../../support/until.ts";
import { FAST_FAILOVER, partitionAt, send, valuesIn, withAdmin } from "./kafkajs.ts";

// How clusters of different shapes start, and what is left when they end.

/** The number of clusters in the start-and-close test. Set HOLDFAST_CYCLES=100 for a soak. */
const CYCLE_COUNT = Number(process.env["HOLDFAST_CYCLES"] ?? 4);

const TCP_LISTEN = "0A";

/** The TMPDIR of the clusters of one test. It also identifies their processes. */
let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "kit-"));
  vi.stubEnv("TMPDIR", folder);
  // These hooks run in reverse order, so the test's clusters are closed before their files go.
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(folder, { recursive: true, force: true });
  });
});

async function start(options: ClusterOptions): Promise<Cluster> {
  const cluster = await startCluster({ profile: "durable", ...options });
  onTestFinished(() => cluster.close());
  return cluster;
}

/** Returns the live processes that this test has started, directly or not. */
function processes(): { pid: number; command: string }[] {
  return readdirSync("/proc").flatMap((name) => {
    try {
      if (!readFileSync(`/proc/${name}/environ`, "utf8").includes(`TMPDIR=${folder}\0`)) return [];
      return { pid: Number(name), command: readFileSync(`/proc/${name}/cmdline`, "utf8") };
    } catch {
      // The entry is not a process, belongs to another user, or has just exited.
      return [];
    }
  });
}

function leftovers(): unknown[] {
  return [...processes(), ...readdirSync(folder)];
}

function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(":") + 1));
}

/** Returns the addresses of a cluster's control API, and of its nodes with their reservations. */
function addressesOf({ controlUrl, nodes }: Cluster): string[] {
  const ports = nodes.flatMap(({ address }) => [0, 1, 2, 3].map((n) => portOf(address) + n));
  return [...ports, portOf(new URL(controlUrl).host)].map(
    (port) => `0100007F:${port.toString(16).toUpperCase().padStart(4, "0")}`,
  );
}

/**
 * Returns the listening TCP sockets, each with its address in the notation of /proc. The inode tells
 * a socket from a later one on the same port, which a parallel cluster may take at any time.
 */
function listeningSockets(): { address: string; inode: string }[] {
  return readFileSync("/proc/net/tcp", "utf8")
    .split("\n")
    .map((line) => line.trim().split(/\s+/))
    .filter((fields) => fields[3] === TCP_LISTEN)
    .map((fields) => ({ address: fields[1]!, inode: fields[9]! }));
}

/** Starts a TCP proxy. It closes all connections until its `targetPort` is set. */
async function startProxy() {
  const proxy = { port: 0, targetPort: 0 };
  const server = createServer((socket) => {
    if (proxy.targetPort === 0) socket.destroy();
    else pipeline(socket, connect(proxy.targetPort, "127.0.0.1"), socket, () => undefined);
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  proxy.port = (server.address() as AddressInfo).port;
  return proxy;
}

describe("shapes", () => {
  test("a controller with broker-only nodes serves, and can be partitioned", async () => {
    vi.stubEnv("KAFKA_MESSAGE_MAX_BYTES", "1");
    const cluster = await start({
      nodes: [
        { id: 0, roles: ["controller"] },
        { id: 7, roles: ["broker"], rack: "a", config: { "log.dirs": "one,two" } },
        { id: 8, roles: ["broker"], rack: "b", config: { "holdfast.disk.page.cache": "os" } },
      ],
      config: FAST_FAILOVER,
      topics: { orders: {} },
    });
    expect(cluster.brokers).toHaveLength(2);
    expect((await cluster.controller()).id).toBe(0);
    expect(cluster.node(7).dataDir).toBe(join(cluster.dataDir, "node-7", "one"));
    await send(cluster, "orders", "a");
    await expect(cluster.powerOff()).rejects.toThrow("power loss on node 8");

    await cluster.isolate(8);
    const isr = async () => (await partitionAt(cluster.node(7), "orders")).isr;
    await until(async () => !(await isr()).includes(8), "node 8 has left the ISR");
    await cluster.heal();
    await cluster.waitUntilHealthy();
    expect(await isr()).toContain(8);
  });

  test("advertise sends clients through a proxy, at the start and later", async () => {
    const first = await startProxy();
    const second = await startProxy();
    const cluster = await start({ nodes: 1, advertise: { 1: `127.0.0.1:${first.port}` } });
    first.targetPort = second.targetPort = portOf(cluster.node(1).address);
    const advertised = async () =>
      (await withAdmin(cluster.node(1), (admin) => admin.describeCluster())).brokers;
    expect(await advertised()).toMatchObject([{ port: first.port }]);
    await cluster.advertise({ 1: `127.0.0.1:${second.port}` });
    expect(await advertised()).toMatchObject([{ port: second.port }]);
    expect(cluster.brokers).toEqual([`127.0.0.1:${second.port}`]);
  });

  test("a data directory serves one cluster at a time, and keeps its records", async () => {
    const dataDir = join(folder, "data");
    const first = await start({ nodes: 2, dataDir, topics: { orders: {} } });
    await send(first, "orders", "a");
    await expect(startCluster({ dataDir })).rejects.toThrow("is in use by another cluster");
    await first.close();
    expect(readFileSync(join(dataDir, "node-1.log"), "utf8")).toContain("Shutdown complete");
    await expect(startCluster({ nodes: 3, dataDir })).rejects.toThrow(
      "holds a cluster with the nodes 1, 2, but the nodes 1, 2, 3 were requested",
    );
    await expect(startCluster({ profile: "kafka", dataDir })).rejects.toThrow(
      "holds a cluster of the profile durable, but the profile kafka was requested",
    );

    // Another process has taken one node's ports in the meantime.
    const squatter = createServer().listen(portOf(first.node(1).address), "127.0.0.1");
    squatter.on("error", () => undefined);
    onTestFinished(() => void squatter.close());
    const second = await start({ dataDir, profile: undefined, topics: { orders: {} } });
    expect(second.profile).toBe("durable");
    expect(second.node(1).address).not.toBe(first.node(1).address);
    expect(await valuesIn(second, "orders")).toEqual(["a"]);
    await second.close();
  });

  test("a start on existing data rejects the values that stored ones would override", async () => {
    const config = { "cleanup.policy": "compact, delete", "min.cleanable.dirty.ratio": "0.50" };
    const stored = {
      dataDir: join(folder, "data"),
      nodes: 2,
      config: { "min.insync.replicas": 2 },
      topics: { orders: { partitions: 1, replicas: [2, 1], config } },
    };
    await (await start(stored)).close();
    await expect(
      start({
        ...stored,
        config: { "min.insync.replicas": 1 },
        topics: {
          orders: { partitions: 3, replicationFactor: 1, config: { "flush.ms": 5 } },
          payments: { partitions: 3 },
        },
      }),
    ).rejects.toThrow(
      "the cluster has min.insync.replicas=2, not 1; the topic orders has partitions=1, not 3; " +
        "the topic orders has replicationFactor=2, not 1; the topic orders has flush.ms=9223372036854775807, not 5.",
    );
    // The rejected start has created no topic.
    await start({ ...stored, topics: { ...stored.topics, payments: { partitions: 1 } } });
  });

  test("a data directory that has lost two of three controllers is rejected, and stays usable", async () => {
    const dataDir = join(folder, "data");
    await (await start({ dataDir })).close();
    rmSync(join(dataDir, "node-2"), { recursive: true });
    renameSync(join(dataDir, "node-3"), join(folder, "backup"));
    await expect(startCluster({ dataDir })).rejects.toThrow(
      `The data of 2 of 3 controllers is missing (${dataDir}/node-2, ${dataDir}/node-3)`,
    );

    renameSync(join(folder, "backup"), join(dataDir, "node-3"));
    await (await start({ dataDir })).close();
  });
});

describe("a failed start leaves nothing behind", () => {
  test.each<[ClusterOptions, string, string]>([
    [
      { config: { "min.isr.replicas": 2 } },
      "INVALID_CONFIG",
      "Similar configs: min.insync.replicas",
    ],
    [{ config: { listeners: "x" } }, "INVALID_CONFIG", "listeners (config) is set by the cluster"],
    [{ config: { "num.partitions": 0 } }, "INVALID_CONFIG", "num.partitions=0"],
    [{ nodes: [{ rack: "a\0b" }] }, "INVALID_CONFIG", "no NUL character"],
    [{ nodes: [{ config: { "log.dirs": ".." } }] }, "START_FAILED", 'it holds "audit-timeline"'],
    [{ nodes: [{ roles: ["broker"] }] }, "INVALID_ARGUMENT", "must have the role controller"],
    [{ nodes: [{ id: 2 }, {}] }, "INVALID_ARGUMENT", "two nodes have the id 2"],
    [{ advertise: { 4: "a:1" } }, "NOT_FOUND", "Unknown node 4"],
    [{ nodes: 1, topics: { t: { replicationFactor: 2 } } }, "INVALID_ARGUMENT", 'topic "t"'],
    [{ logger: { info: () => undefined } as never }, "INVALID_ARGUMENT", "debug, info, warn"],
    [1 as never, "INVALID_ARGUMENT", "Expected an object with options, but got 1"],
    [{ timeoutMs: 0 }, "TIMEOUT", "Node 1 is starting"],
    [
      { nodes: [{}, { config: { "log.dirs": "/dev/null/data" } }] },
      "INVALID_CONFIG",
      "Node 2 failed to start: log",
    ],
  ])("%j", async (options, code, text) => {
    await expect(startCluster(options)).rejects.toMatchObject({
      code,
      message: expect.stringContaining(text) as unknown,
    });
    expect(leftovers()).toEqual([]);
  });

  test.each(["schemas.jsonl", "security/ca.pem", "control-url", "client.properties", "node-1.log"])(
    "a new data directory with the user's own %s",
    async (name) => {
      const path = join(folder, name);
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, "the user's text");
      const [entry] = name.split("/");
      await expect(startCluster({ dataDir: folder, security: { tls: true } })).rejects.toThrow(
        `the cluster would overwrite ${entry}, which no cluster has written`,
      );
      expect(leftovers()).toEqual([entry]);
      expect(readFileSync(path, "utf8")).toBe("the user's text");
    },
  );

  test("a port in use, with a data directory that did not exist", async () => {
    const server = createServer().listen(0, "127.0.0.1");
    onTestFinished(() => void server.close());
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    await expect(startCluster({ basePort: port, dataDir: join(folder, "a", "b") })).rejects.toThrow(
      `Port ${port} is already in use`,
    );
    expect(leftovers()).toEqual([]);
  });
});

describe("no process or directory survives", () => {
  test("kill -9 of the test process, with a paused node", async () => {
    const script = `
      const cluster = await require("holdfast-kafka").startCluster({ nodes: 2 });
      console.log(cluster.controlUrl);
      process.stdin.resume();`;
    const owner = spawn(process.execPath, ["-e", `(async () => {${script}})()`], {
      stdio: ["pipe", "pipe", "inherit"],
    });
    onTestFinished(() => void owner.kill("SIGKILL"));
    const [url] = (await once(createInterface({ input: owner.stdout }), "line")) as [string];
    await (await connectCluster(url)).node(1).pause();
    expect(processes().length).toBeGreaterThan(3);
    owner.kill("SIGKILL");
    await until(() => leftovers().length === 0, "the cluster has gone");
  });

  test.each(["SIGKILL", "SIGTERM"])("%s of the supervisor, with frozen nodes", async (signal) => {
    const cluster = await startCluster({ profile: "durable", nodes: 2 });
    await cluster.node(1).pause();
    await cluster.node(2).powerOff();
    process.kill(processes().find(({ command }) => command.includes("supervisor.js"))!.pid, signal);
    await until(() => leftovers().length === 0, "the cluster has gone");
    await expect(cluster.status()).rejects.toMatchObject({ name: "ClusterError" });
  });

  test("an abort signal, during the start and after it", async () => {
    const early = new AbortController();
    const abort = (): void => early.abort(new Error("A node has logged"));
    const logger = { debug: abort, info: abort, warn: abort, error: abort };
    await expect(startCluster({ nodes: 1, logger, signal: early.signal })).rejects.toThrow(
      "A node has logged",
    );
    expect(leftovers()).toEqual([]);
    expect(getEventListeners(early.signal, "abort")).toEqual([]);

    const late = new AbortController();
    const cluster = await start({ nodes: 1, signal: late.signal });
    late.abort();
    await until(() => leftovers().length === 0, "the cluster has gone");
    await expect(cluster.status()).rejects.toMatchObject({ code: "CLOSED" });
  });

  test("close after a power loss, whose process does not run again to flush its logs", async () => {
    const dataDir = mkdtempSync(join(folder, "data-"));
    const topics = { orders: { config: { "flush.messages": 1_000_000 } } };
    const config = { "holdfast.disk.page.cache.age.ms": 3_600_000 };
    const cluster = await start({ nodes: 1, dataDir, topics, config });
    await send(cluster, "orders", "a");
    await cluster.powerOff();
    await cluster.close();
    expect(processes()).toEqual([]);
    expect(await (await start({ nodes: 1, dataDir })).readTopic("orders")).toEqual([]);
  });

  test("close during a stop, which it lets finish", async () => {
    const dataDir = mkdtempSync(join(folder, "data-"));
    const cluster = await start({ nodes: 1, dataDir });
    const node = cluster.node(1);
    // The broker takes signals within 500 ms for one, so its shutdown must outlast two such delays.
    const slow = await node.injectDiskFault({
      fault: { kind: "delay", ms: 700 },
      operation: "syncDir",
      times: 2,
    });
    const stopping = node.stop();
    await slow.waitForHit({ count: 2 });
    await Promise.all([cluster.close(), stopping]);
    expect(readFileSync(join(dataDir, "node-1.log"), "utf8")).toContain("Shutdown complete");
    expect(processes()).toEqual([]);
  });

  test("stop lets a slow shutdown finish while it makes progress", async () => {
    const node = (await start({ nodes: 1 })).node(1);
    // Replacing a checkpoint takes these three calls in turn. Each is shorter than the broker's limit for a
    // stall, and their sum exceeds the 15 s after which the supervisor looks at a shutdown.
    const operation = ["datasync", "rename", "syncDir"] as const;
    await node.injectDiskFault({ fault: { kind: "delay", ms: 5_500 }, operation, times: 8 });
    await node.stop();
    expect(node.state).toBe("stopped");
    expect(await node.logs()).toMatch(/Still shutting down.*Shutdown complete/s);
  });

  test("close during a wait", async () => {
    const cluster = await start({ nodes: 1 });
    await cluster.kill();
    const waiting = cluster.waitUntilHealthy().catch((error: unknown) => error);
    await cluster.close();
    expect(await waiting).toMatchObject({ code: "CLOSED" });
    expect(leftovers()).toEqual([]);
  });

  test(
    `${CYCLE_COUNT} cycles of start and close, four at a time`,
    { timeout: CYCLE_COUNT * 60_000 },
    async () => {
      let remainingCount = CYCLE_COUNT;
      const cycle = async (): Promise<void> => {
        while ((remainingCount -= 1) >= 0) {
          const cluster = await startCluster();
          expect(cluster.profile).toBe("kafka");
          const addresses = addressesOf(cluster);
          const own = listeningSockets().filter(({ address }) => addresses.includes(address));
          expect(new Set(own.map(({ address }) => address))).toEqual(new Set(addresses));
          await cluster.close();
          expect(existsSync(cluster.dataDir)).toBe(false);
          const inodes = own.map(({ inode }) => inode);
          expect(listeningSockets().filter(({ inode }) => inodes.includes(inode))).toEqual([]);
        }
      };
      await Promise.all([cycle(), cycle(), cycle(), cycle()]);
      expect(leftovers()).toEqual([]);
    },
  );
});
