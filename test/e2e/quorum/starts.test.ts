import { existsSync } from "node:fs";
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { must } from "../../../src/base/assert.ts";
import type { LocalNodes, NodeOptions } from "../../../src/cluster/local-nodes.ts";
import { freePorts } from "../../../src/cluster/ports.ts";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { kafkaClient, readTopic } from "../../support/kafkajs-log.ts";
import { until } from "../../support/until.ts";
import { WireAdmin } from "./admins.ts";
import { testNodes, threeNodes } from "./nodes.ts";
import { fetchLeaders, describeQuorum } from "./views.ts";

const BAD_CONFIGURATION = 78;

async function withNodes(
  open: (folder: string) => Promise<LocalNodes>,
  use: (nodes: LocalNodes, folder: string) => Promise<void>,
): Promise<void> {
  await withTemporaryFolder(async (folder) => {
    const nodes = await open(folder);
    await use(nodes, folder);
    await nodes.close();
  });
}

const three = (folder: string) => threeNodes(folder);

async function createTopics(bootstrap: string, topics: readonly string[]): Promise<void> {
  const admin = kafkaClient(...bootstrap.split(",")).admin();
  await admin.connect();
  await admin.createTopics({
    // Allow time for a controller election.
    timeout: 60_000,
    // kafkajs would also wait for the leaders of all other topics.
    waitForLeaders: false,
    topics: topics.map((topic) => ({ topic, numPartitions: 1, replicationFactor: 1 })),
  });
  await admin.disconnect();
}

/**
 * Creates a topic through one node without kafkajs, which would block while any partition is
 * offline.
 */
async function createTopicVia(nodes: LocalNodes, nodeId: number, topic: string): Promise<void> {
  const admin = new WireAdmin(nodes, nodes.ids.indexOf(nodeId));
  expect(await admin.create(topic, 1)).toMatchObject({ kind: "done" });
  await admin.close();
}

describe("quorum formation", () => {
  test("a node waits for the other voters and logs which are missing", async () => {
    await withNodes(three, async (nodes) => {
      const first = nodes.spawn(1);
      await first.waitForOutput('"waitsFor":[2,3]');
      expect(first.output).not.toContain("Metadata quorum formed");
      await nodes.start([2, 3]);
      await first.listening();
    });
  });

  test("exits with 78 and one log line if the directory belongs to another cluster", async () => {
    await withNodes(three, async (nodes) => {
      await nodes.start();
      await nodes.stop(2);
      const foreign = nodes.spawn(2, { "holdfast.cluster.id": "b3RoZXItY2x1c3Rlci0wMQ" });
      expect(await foreign.exited).toBe(BAD_CONFIGURATION);
      const lines = foreign.output.trim().split("\n");
      expect(lines.filter((line) => !line.includes("No network faults are active"))).toHaveLength(
        1,
      );
      expect(foreign.output).toContain("b3RoZXItY2x1c3Rlci0wMQ");
      await nodes.start([2]);
    });
  });

  test("a second process with the same node.id is not admitted and does not disturb the cluster", async () => {
    await withNodes(three, async (nodes, folder) => {
      await nodes.start();
      const [port, controllerPort] = await freePorts(2);
      const { overrides } = nodes.optionsOf(3);
      const voters = String(overrides["controller.quorum.voters"]).replace(
        /3@127\.0\.0\.1:\d+/,
        `3@127.0.0.1:${controllerPort!}`,
      );
      const second = testNodes([
        {
          ...nodes.optionsOf(3),
          dataDirectory: join(folder, "second"),
          overrides: {
            ...overrides,
            "controller.quorum.voters": voters,
            listeners: `PLAINTEXT://127.0.0.1:${port!},CONTROLLER://127.0.0.1:${controllerPort!}`,
          },
        },
      ]);
      const process = second.spawn(3);
      await process.waitForOutput("waitsFor");
      await createTopics(nodes.bootstrap, ["goes-on"]);
      const { voters: found } = await describeQuorum(nodes.portOf(1));
      expect(found.map(({ replicaId }) => replicaId)).toEqual([1, 2, 3]);
      expect(process.output).not.toMatch(/register(ed)? with the controller/i);
      await second.close();
    });
  });

  test("a wiped node returns as an observer, and the quorum continues without its vote", async () => {
    await withNodes(three, async (nodes) => {
      await nodes.start();
      await createTopics(nodes.bootstrap, ["kept-1", "kept-2", "kept-3"]);
      const { voters } = await describeQuorum(nodes.portOf(1));
      await nodes.stop(3);
      await rm(nodes.optionsOf(3).dataDirectory, { recursive: true });
      await nodes.start([3]);
      await nodes.node(3).waitForOutput("is an observer");
      await until(async () => {
        const { observers } = await describeQuorum(nodes.portOf(1));
        return observers.some(({ replicaId }) => replicaId === 3);
      }, "the leader lists the node as an observer");
      const after = await describeQuorum(nodes.portOf(1));
      expect(after.voters).toEqual(voters);
      // It still works as a broker, with the full metadata.
      await createTopicVia(nodes, 3, "made-by-3");
      expect([...(await fetchLeaders(nodes.portOf(3))).keys()].sort()).toEqual([
        ...["kept-1", "kept-2", "kept-3", "made-by-3"],
      ]);
    });
  });

  test("nodes wiped one after another become voters again with auto-join", async () => {
    const joining = (folder: string) =>
      threeNodes(folder, { "controller.quorum.auto.join.enable": "true" });
    await withNodes(joining, async (nodes) => {
      await nodes.start();
      for (const nodeId of [3, 2, 1]) {
        const other = nodes.portOf((nodeId % 3) + 1);
        const { voters: before } = await describeQuorum(other);
        await nodes.kill9([nodeId]);
        await rm(nodes.dataDirectoryOf(nodeId), { recursive: true });
        await nodes.start([nodeId]);
        await until(async () => {
          const { voters } = await describeQuorum(other);
          const isNew = ({ replicaDirectoryId: id }: (typeof voters)[number]) =>
            !before.some(({ replicaDirectoryId }) => replicaDirectoryId === id);
          return voters.length === 3 && voters.filter(isNew).length === 1;
        }, `node ${nodeId} is a voter with its new directory id`);
      }
      // The new voters must be able to form a majority.
      await nodes.kill9([1]);
      await createTopicVia(nodes, 2, "goes-on");
    });
  });
});

describe("node restarts", () => {
  test("a startup aborted while waiting for the quorum keeps the clean shutdown marker", async () => {
    await withNodes(three, async (nodes) => {
      await nodes.start();
      await Promise.all(nodes.ids.map((nodeId) => nodes.stop(nodeId)));
      const marker = join(nodes.dataDirectoryOf(1), ".kafka_cleanshutdown");
      const content = await readFile(marker, "utf8");
      nodes.spawn(1);
      await until(() => !existsSync(marker), "the node has removed its clean shutdown marker");
      expect(await nodes.stop(1)).toBe(0);
      expect(await readFile(marker, "utf8")).toBe(content);
    });
  });

  test("on SIGTERM a node exits with 0, and its partitions are offline until it returns", async () => {
    await withNodes(three, async (nodes) => {
      await nodes.start();
      const kafka = kafkaClient(...nodes.bootstrap.split(","));
      const topicOf = (nodeId: number) => `of-${nodeId}`;
      const admin = kafka.admin();
      await admin.connect();
      await admin.createTopics({
        timeout: 60_000,
        topics: nodes.ids.map((nodeId) => ({
          topic: topicOf(nodeId),
          replicaAssignment: [{ partition: 0, replicas: [nodeId] }],
        })),
      });
      await admin.disconnect();
      const producer = kafka.producer();
      await producer.connect();
      for (const topic of nodes.ids.map(topicOf)) {
        await producer.send({ topic, messages: [{ value: topic }] });
      }
      await producer.disconnect();
      for (const nodeId of nodes.ids) {
        const other = must(
          nodes.ids.find((each) => each !== nodeId) ?? null,
          "another node must exist",
        );
        const leader = async () => (await fetchLeaders(nodes.portOf(other))).get(topicOf(nodeId));
        expect(await nodes.stop(nodeId)).toBe(0);
        await until(async () => (await leader()) === -1, `${topicOf(nodeId)} is offline`);
        await createTopicVia(nodes, other, `without-${nodeId}`);
        await nodes.start([nodeId]);
        await until(async () => (await leader()) === nodeId, `${topicOf(nodeId)} is back`);
      }
      expect([...(await fetchLeaders(nodes.portOf(1))).keys()].sort()).toEqual([
        ...nodes.ids.map(topicOf),
        ...nodes.ids.map((nodeId) => `without-${nodeId}`),
      ]);
      // Read last, because consuming creates the offsets topic.
      for (const topic of nodes.ids.map(topicOf)) {
        expect((await readTopic(kafka, topic)).map(({ value }) => value)).toEqual([topic]);
      }
    });
  });
});

test("a node exits if its metadata log directory fails", async () => {
  await withNodes(three, async (nodes, folder) => {
    const directories = ["a", "b"].map((name) => join(nodes.dataDirectoryOf(2), name));
    for (const directory of directories) await mkdir(directory, { recursive: true });
    const faults = join(folder, "faults.json");
    await writeFile(faults, "[]");
    const settings = { "log.dirs": directories.join(","), "holdfast.disk.faults": faults };
    const node = nodes.spawn(2, settings);
    await Promise.all([nodes.start([1, 3]), node.listening()]);
    const fault = { kind: "error", code: "EIO" };
    const broken = { operation: "datasync", path: `${directories[0]!}/**`, sticky: true, fault };
    await writeFile(faults, JSON.stringify([broken]));
    await node.reloadFaults();
    await node.waitForOutput("will fail on purpose");
    const admin = new WireAdmin(nodes, 0);
    await admin.create("news", 1);
    await admin.close();
    expect(await node.exited).toBe(1);
    expect(node.output).toContain("the log directory that holds the metadata log has failed");
  });
});

/**
 * Creates three dedicated controllers (1 to 3) and two dedicated brokers. Broker 5 discovers the
 * voters through controller.quorum.bootstrap.servers.
 */
async function dedicatedRoles(folder: string): Promise<LocalNodes> {
  const ports = await freePorts(5);
  const controllers = ports.slice(0, 3).map((port) => `127.0.0.1:${port}`);
  const voters = controllers.map((address, index) => `${index + 1}@${address}`);
  return testNodes(
    [1, 2, 3, 4, 5].map((nodeId): NodeOptions => {
      const isController = nodeId <= 3;
      const address = `127.0.0.1:${ports[nodeId - 1]!}`;
      return {
        nodeId,
        file: "config/node-1.properties",
        dataDirectory: join(folder, `node-${nodeId}`),
        overrides: {
          "process.roles": isController ? "controller" : "broker",
          listeners: isController ? `CONTROLLER://${address}` : `PLAINTEXT://${address}`,
          "controller.quorum.voters": nodeId === 5 ? "" : voters.join(","),
          "controller.quorum.bootstrap.servers": nodeId === 5 ? controllers.join(",") : "",
          "default.replication.factor": 1,
          "min.insync.replicas": 1,
        },
      };
    }),
  );
}

test("three dedicated controllers and two dedicated brokers form a cluster", async () => {
  await withNodes(dedicatedRoles, async (nodes) => {
    // Controllers have no client listener, so do not wait for one.
    for (const nodeId of [1, 2, 3]) nodes.spawn(nodeId);
    await nodes.start([4, 5]);
    await createTopics(`127.0.0.1:${nodes.portOf(4)}`, ["one", "two"]);
    const { leaderId, voters, observers } = await describeQuorum(nodes.portOf(5));
    expect(voters.map(({ replicaId }) => replicaId)).toEqual([1, 2, 3]);
    expect(observers.map(({ replicaId }) => replicaId).sort()).toEqual([4, 5]);
    await nodes.kill9([leaderId]);
    await createTopics(`127.0.0.1:${nodes.portOf(5)}`, ["three"]);
    for (const broker of [4, 5]) {
      const leaders = () => fetchLeaders(nodes.portOf(broker));
      await until(async () => (await leaders()).size === 3, `broker ${broker} knows the new topic`);
      expect([...(await leaders()).keys()].sort()).toEqual(["one", "three", "two"]);
      for (const leader of (await leaders()).values()) expect([4, 5]).toContain(leader);
    }
    const { leaderId: nextId } = await describeQuorum(nodes.portOf(4));
    expect(nextId).not.toBe(leaderId);
    nodes.spawn(leaderId);
    await until(async () => {
      const { endOffsets } = await describeQuorum(nodes.portOf(4));
      return new Set(endOffsets).size === 1;
    }, "the restarted controller has caught up");
  });
});

/** Creates two combined nodes and a broker, whose client listener has the name of the peer endpoint. */
async function listenersNamedPeer(folder: string): Promise<LocalNodes> {
  const ports = await freePorts(5);
  return testNodes(
    [1, 2, 3].map((nodeId): NodeOptions => {
      const port = ports[nodeId + 2];
      const controllerListener = port === undefined ? "" : `,CONTROLLER://127.0.0.1:${port}`;
      return {
        nodeId,
        file: "config/node-1.properties",
        dataDirectory: join(folder, `node-${nodeId}`),
        overrides: {
          "process.roles": port === undefined ? "broker" : "broker,controller",
          listeners: `PEER://127.0.0.1:${ports[nodeId - 1]!}${controllerListener}`,
          "listener.security.protocol.map": "PEER:PLAINTEXT,CONTROLLER:PLAINTEXT",
          "controller.quorum.voters": `1@127.0.0.1:${ports[3]!},2@127.0.0.1:${ports[4]!}`,
          "min.insync.replicas": 3,
        },
      };
    }),
  );
}

test("two combined nodes and a broker replicate although their client listener is named PEER", async () => {
  await withNodes(listenersNamedPeer, async (nodes) => {
    await nodes.start();
    const producer = kafkaClient(...nodes.bootstrap.split(",")).producer();
    await producer.connect();
    const results = await producer.send({ topic: "orders", acks: -1, messages: [{ value: "a" }] });
    await producer.disconnect();
    expect(results).toMatchObject([{ errorCode: 0 }]);
  });
});
