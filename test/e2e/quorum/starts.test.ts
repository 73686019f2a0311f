import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { FORMATION_FILE } from "../../../src/raft/bootstrap/formation-state.ts";
import { must } from "../../../src/base/assert.ts";
import type { Cluster } from "../../../src/index.ts";
import { portOf, startNodes, stopCleanly, waitForLog } from "../../support/clusters.ts";
import { freePorts } from "../../support/ports.ts";
import { BrokerProcess, withTemporaryFolder } from "../../support/broker-process.ts";
import { kafkaClient, readTopic } from "../../support/kafkajs-log.ts";
import { until } from "../../support/until.ts";
import { WireAdmin } from "./admins.ts";
import { identityOf, metaPropertyOf, NODE_IDS, startQuorum } from "./nodes.ts";
import { fetchLeaders, describeQuorum } from "./views.ts";

const BAD_CONFIGURATION = 78;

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
async function createTopicVia(cluster: Cluster, nodeId: number, topic: string): Promise<void> {
  const admin = new WireAdmin(cluster, NODE_IDS.indexOf(nodeId));
  expect(await admin.create(topic, 1)).toMatchObject({ kind: "done" });
  await admin.close();
}

const REMEDY = "stop all nodes, empty their log directories";

async function followRemedy(cluster: Cluster): Promise<void> {
  for (const node of cluster.nodes) await node.stop();
  for (const node of cluster.nodes) await node.wipeDisk();
  await startNodes(cluster.nodes);
  await createTopicVia(cluster, 3, "in-new-cluster");
}

describe("quorum formation", () => {
  test("a node waits for the other voters and logs which are missing", async () => {
    await using cluster = await startQuorum();
    await Promise.all(cluster.nodes.map((node) => node.wipeDisk()));
    const first = cluster.node(1);
    const { length } = await first.logs();
    await first.start({ wait: false });
    await waitForLog(first, '"waitsFor":[2,3]', length);
    expect((await first.logs()).slice(length)).not.toContain("Metadata quorum formed");
    await startNodes(cluster.nodes);
  });

  test("two empty voters of three do not serve, and log a remedy that works", async () => {
    await using cluster = await startQuorum({ "controller.quorum.auto.join.enable": true });
    const replaced = [cluster.node(2), cluster.node(3)];
    for (const node of replaced) await node.wipeDisk();
    for (const node of replaced) await node.start({ wait: false });
    for (const node of replaced) await waitForLog(node, `cannot recover: ${REMEDY}`);
    await expect(describeQuorum(portOf(cluster.node(2)))).rejects.toThrow();
    const { adminUrl } = cluster.node(2);
    expect((await fetch(`${adminUrl}/livez`)).status).toBe(200);
    const readiness = await fetch(`${adminUrl}/readyz`);
    expect(readiness.status).toBe(503);
    expect(await readiness.text()).toContain("not yet a voter");
    await followRemedy(cluster);
  });

  test("a founder that lost its disk during the first start logs a remedy that works", async () => {
    await using cluster = await startQuorum();
    await Promise.all(cluster.nodes.map((node) => node.wipeDisk()));
    for (const nodeId of [1, 2]) await cluster.node(nodeId).start({ wait: false });
    const promise = join(cluster.node(2).dataDir, FORMATION_FILE);
    await until(() => existsSync(promise), "node 2 has promised to join");
    await cluster.node(1).wipeDisk();
    for (const nodeId of [1, 3]) await cluster.node(nodeId).start({ wait: false });
    await waitForLog(cluster.node(1), `all voters are running, ${REMEDY}`);
    await followRemedy(cluster);
  });

  test("exits with 78 and one log line if the directory belongs to another cluster", async () => {
    await using cluster = await startQuorum();
    const node = cluster.node(2);
    await node.stop();
    const foreign = new BrokerProcess({
      dataDirectory: node.dataDir,
      overrides: {
        ...(await identityOf(cluster, node)),
        "holdfast.cluster.id": "b3RoZXItY2x1c3Rlci0wMQ",
      },
    });
    expect(await foreign.exited).toBe(BAD_CONFIGURATION);
    expect(foreign.output.trim().split("\n")).toEqual([
      expect.stringContaining("b3RoZXItY2x1c3Rlci0wMQ"),
    ]);
    await startNodes([node]);
  });

  test("a second process with the same node.id is not admitted and does not disturb the cluster", async () => {
    await using cluster = await startQuorum();
    const [port, controllerPort] = await freePorts(2);
    const identity = await identityOf(cluster, cluster.node(3));
    const controllerAddress = `127.0.0.1:${controllerPort!}`;
    const dataDirectory = join(cluster.dataDir, "second");
    const second = new BrokerProcess({
      dataDirectory,
      overrides: {
        ...identity,
        "log.dirs": dataDirectory,
        listeners: `PLAINTEXT://127.0.0.1:${port!},CONTROLLER://${controllerAddress}`,
        "controller.quorum.voters": identity["controller.quorum.voters"].replace(
          cluster.node(3).controllerAddress,
          controllerAddress,
        ),
      },
    });
    await second.waitForOutput("waitsFor");
    await createTopics(cluster.bootstrapServers, ["goes-on"]);
    const { voters } = await describeQuorum(portOf(cluster.node(1)));
    expect(voters.map(({ replicaId }) => replicaId)).toEqual([1, 2, 3]);
    expect(second.output).not.toMatch(/register(ed)? with the controller/i);
    await second.stop();
  });

  test("a wiped node returns as an observer, and the quorum continues without its vote", async () => {
    await using cluster = await startQuorum();
    await createTopics(cluster.bootstrapServers, ["kept-1", "kept-2", "kept-3"]);
    const { voters } = await describeQuorum(portOf(cluster.node(1)));
    await cluster.node(3).stop();
    await cluster.node(3).wipeDisk();
    await startNodes([cluster.node(3)]);
    await waitForLog(cluster.node(3), "is an observer");
    await until(async () => {
      const { observers } = await describeQuorum(portOf(cluster.node(1)));
      return observers.some(({ replicaId }) => replicaId === 3);
    }, "the leader lists the node as an observer");
    const after = await describeQuorum(portOf(cluster.node(1)));
    expect(after.voters).toEqual(voters);
    // It still works as a broker, with the full metadata.
    await createTopicVia(cluster, 3, "made-by-3");
    expect([...(await fetchLeaders(portOf(cluster.node(3)))).keys()].sort()).toEqual([
      ...["kept-1", "kept-2", "kept-3", "made-by-3"],
    ]);
  });

  test("nodes wiped one after another become voters again with auto-join", async () => {
    await using cluster = await startQuorum({ "controller.quorum.auto.join.enable": true });
    for (const nodeId of [3, 2, 1]) {
      const other = portOf(cluster.node((nodeId % 3) + 1));
      const { voters: before } = await describeQuorum(other);
      await cluster.node(nodeId).wipeDisk();
      await startNodes([cluster.node(nodeId)]);
      await until(async () => {
        const { voters } = await describeQuorum(other);
        const isNew = ({ replicaDirectoryId: id }: (typeof voters)[number]) =>
          !before.some(({ replicaDirectoryId }) => replicaDirectoryId === id);
        return voters.length === 3 && voters.filter(isNew).length === 1;
      }, `node ${nodeId} is a voter with its new directory id`);
    }
    // The new voters must be able to form a majority.
    await cluster.node(1).kill();
    await createTopicVia(cluster, 2, "goes-on");
  });
});

describe("node restarts", () => {
  test("a startup aborted while waiting for the quorum keeps the clean shutdown marker", async () => {
    await using cluster = await startQuorum();
    await Promise.all(cluster.nodes.map((node) => node.stop()));
    const marker = join(cluster.node(1).dataDir, ".kafka_cleanshutdown");
    const content = await readFile(marker, "utf8");
    await cluster.node(1).start({ wait: false });
    await until(() => !existsSync(marker), "the node has removed its clean shutdown marker");
    await stopCleanly(cluster.node(1));
    expect(await readFile(marker, "utf8")).toBe(content);
  });

  test("on SIGTERM a node exits with 0, and its partitions are offline until it returns", async () => {
    await using cluster = await startQuorum();
    const kafka = kafkaClient(...cluster.brokers);
    const topicOf = (nodeId: number) => `of-${nodeId}`;
    const admin = kafka.admin();
    await admin.connect();
    await admin.createTopics({
      timeout: 60_000,
      topics: NODE_IDS.map((nodeId) => ({
        topic: topicOf(nodeId),
        replicaAssignment: [{ partition: 0, replicas: [nodeId] }],
      })),
    });
    await admin.disconnect();
    const producer = kafka.producer();
    await producer.connect();
    for (const topic of NODE_IDS.map(topicOf)) {
      await producer.send({ topic, messages: [{ value: topic }] });
    }
    await producer.disconnect();
    for (const nodeId of NODE_IDS) {
      const other = must(
        NODE_IDS.find((each) => each !== nodeId) ?? null,
        "another node must exist",
      );
      const leader = async () =>
        (await fetchLeaders(portOf(cluster.node(other)))).get(topicOf(nodeId));
      await stopCleanly(cluster.node(nodeId));
      await until(async () => (await leader()) === -1, `${topicOf(nodeId)} is offline`);
      await createTopicVia(cluster, other, `without-${nodeId}`);
      await startNodes([cluster.node(nodeId)]);
      await until(async () => (await leader()) === nodeId, `${topicOf(nodeId)} is back`);
    }
    expect([...(await fetchLeaders(portOf(cluster.node(1)))).keys()].sort()).toEqual([
      ...NODE_IDS.map(topicOf),
      ...NODE_IDS.map((nodeId) => `without-${nodeId}`),
    ]);
    for (const topic of NODE_IDS.map(topicOf)) {
      expect((await readTopic(kafka, topic)).map(({ value }) => value)).toEqual([topic]);
    }
  });
});

test("a node exits if its metadata log directory fails", async () => {
  await using cluster = await startQuorum({}, [{}, { config: { "log.dirs": "a,b" } }, {}]);
  const node = cluster.node(2);
  const fault = { kind: "error", code: "EIO" } as const;
  await node.injectDiskFault({
    operation: "datasync",
    path: `${node.dataDir}/**`,
    sticky: true,
    fault,
  });
  const admin = new WireAdmin(cluster, 0);
  await admin.create("news", 1);
  await admin.close();
  await until(() => node.state === "crashed", "the node has exited");
  expect((await cluster.status()).problems).toContainEqual(
    expect.stringMatching(/^Node 2 has crashed: .*\(exit code 1\)/),
  );
  expect(await node.logs()).toContain("the log directory that holds the metadata log has failed");
});

test("three dedicated controllers and two dedicated brokers form a cluster", async () => {
  const controller = { roles: ["controller"] } as const;
  await using cluster = await startQuorum({}, [
    controller,
    controller,
    controller,
    { roles: ["broker"] },
  ]);
  // Broker 5 discovers the voters through controller.quorum.bootstrap.servers.
  const controllers = cluster.nodes.slice(0, 3).map(({ controllerAddress }) => controllerAddress);
  const fifth = await BrokerProcess.start({
    dataDirectory: join(cluster.dataDir, "node-5"),
    overrides: {
      "node.id": 5,
      "process.roles": "broker",
      "controller.listener.names": "CONTROLLER",
      "controller.quorum.bootstrap.servers": controllers.join(","),
      "holdfast.cluster.id": await metaPropertyOf(cluster.node(4), "cluster.id"),
    },
  });
  const fourthPort = portOf(cluster.node(4));
  await createTopics(cluster.bootstrapServers, ["one", "two"]);
  const { leaderId, voters, observers } = await describeQuorum(fifth.port);
  expect(voters.map(({ replicaId }) => replicaId)).toEqual([1, 2, 3]);
  expect(observers.map(({ replicaId }) => replicaId).sort()).toEqual([4, 5]);
  await cluster.node(leaderId).kill();
  await createTopics(fifth.bootstrap, ["three"]);
  for (const port of [fourthPort, fifth.port]) {
    const leaders = () => fetchLeaders(port);
    await until(
      async () => (await leaders()).size === 3,
      `the broker on ${port} knows the new topic`,
    );
    expect([...(await leaders()).keys()].sort()).toEqual(["one", "three", "two"]);
    for (const leader of (await leaders()).values()) expect([4, 5]).toContain(leader);
  }
  const { leaderId: nextId } = await describeQuorum(fourthPort);
  expect(nextId).not.toBe(leaderId);
  await startNodes([cluster.node(leaderId)]);
  await until(async () => {
    const { endOffsets } = await describeQuorum(fourthPort);
    return new Set(endOffsets).size === 1;
  }, "the restarted controller has caught up");
  await fifth.stop();
});

test("two combined nodes and a broker replicate although their client listener is named PEER", async () => {
  await withTemporaryFolder(async (folder) => {
    const ports = await freePorts(2);
    const brokers = await Promise.all(
      NODE_IDS.map((nodeId) => {
        const port = ports[nodeId - 1];
        const controllerListener = port === undefined ? "" : `,CONTROLLER://127.0.0.1:${port}`;
        return BrokerProcess.start({
          file: "config/node-1.properties",
          dataDirectory: join(folder, `node-${nodeId}`),
          overrides: {
            "node.id": nodeId,
            "process.roles": port === undefined ? "broker" : "broker,controller",
            listeners: `PEER://127.0.0.1:0${controllerListener}`,
            "listener.security.protocol.map": "PEER:PLAINTEXT,CONTROLLER:PLAINTEXT",
            "controller.quorum.voters": `1@127.0.0.1:${ports[0]!},2@127.0.0.1:${ports[1]!}`,
            "min.insync.replicas": 3,
          },
        });
      }),
    );
    const producer = kafkaClient(...brokers.map(({ bootstrap }) => bootstrap)).producer();
    await producer.connect();
    const results = await producer.send({ topic: "orders", acks: -1, messages: [{ value: "a" }] });
    await producer.disconnect();
    expect(results).toMatchObject([{ errorCode: 0 }]);
  });
});
