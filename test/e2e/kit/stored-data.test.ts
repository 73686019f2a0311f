// A data directory that an earlier release has left behind in a power loss. See test/stored/README.md.
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import kafkajs, { type Admin, type Kafka } from "kafkajs";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { parseAddress } from "../../../src/base/address.ts";
import { Connection } from "../../../src/client/connection.ts";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { filesWith, unpack } from "../../stored/archive.ts";
import type { Acknowledged } from "../../stored/write-data.ts";
import { kafkaClientWith } from "../../support/kafkajs-log.ts";
import { retryUntilSuccess, until } from "../../support/until.ts";

describe.for(["data-1"])("the data directory %s", (name) => {
  const written = JSON.parse(readFileSync(`test/stored/${name}.json`, "utf8")) as Acknowledged;
  let dataDir: string;
  let cluster: Cluster;
  let admin: Admin;
  let close: (() => Promise<void>) | undefined;

  beforeAll(async () => {
    dataDir = mkdtempSync(join(tmpdir(), "holdfast-stored-"));
    unpack(`test/stored/${name}.tar.gz`, dataDir);
    // No segment of any node has these records, so only the journal can restore them.
    const files = written.onlyInJournal.flatMap((value) => filesWith(dataDir, value));
    expect(files.filter((file) => file.endsWith(".log"))).toEqual([]);
    expect(files.filter((file) => file.endsWith(".journal"))).not.toEqual([]);

    // The offsets would expire a week after they were committed.
    const config = { "offsets.retention.minutes": 2 ** 31 - 1 };
    cluster = await startCluster({ dataDir, config });
    admin = clientOf("alice").admin();
    close = () => admin.disconnect().then(() => cluster.close());
    await admin.connect();
  });

  afterAll(async () => {
    await close?.();
    rmSync(dataDir, { recursive: true });
  });

  function clientOf(username: keyof Acknowledged["users"]): Kafka {
    const password = written.users[username];
    return kafkaClientWith({
      brokers: [...cluster.brokers],
      sasl: { mechanism: "scram-sha-512", username, password },
    });
  }

  /** Returns the committed offsets of a group, without the partitions that have none. */
  async function offsetsOf(groupId: string) {
    const [topic] = await retryUntilSuccess(() =>
      admin.fetchOffsets({ groupId, topics: ["orders"] }),
    );
    return topic!.partitions
      .filter(({ offset }) => offset !== "-1")
      .map(({ partition, offset }) => ({ partition, offset }))
      .sort((a, b) => a.partition - b.partition);
  }

  /** Sends a request to the first broker, on a new connection. */
  const send: Connection["send"] = async (...request) => {
    const sasl = {
      mechanism: "scram-sha-512",
      username: "alice",
      password: written.users.alice,
    } as const;
    const options = { clientId: "operator", timeoutMs: 60_000, security: { sasl } };
    const connection = await Connection.open(parseAddress(cluster.brokers[0]!)!, options);
    return connection.send(...request).finally(() => connection.close());
  };

  async function shareVersion(): Promise<number> {
    const software = { clientSoftwareName: "test", clientSoftwareVersion: "1" };
    const { finalizedFeatures } = await send(APIS.apiVersions, 3, software);
    return finalizedFeatures.find(({ name }) => name === "share.version")?.maxVersionLevel ?? 0;
  }

  test("keeps its profile, nodes, and topics with their configs", async () => {
    expect([cluster.profile, cluster.brokers.length]).toEqual(["durable", 3]);
    for (const [topic, { partitions, config }] of Object.entries(written.topics)) {
      const { topics } = await admin.fetchTopicMetadata({ topics: [topic] });
      expect(topics[0]!.partitions).toHaveLength(partitions);
      const { resources } = await admin.describeConfigs({
        resources: [{ type: kafkajs.ConfigResourceTypes.TOPIC, name: topic }],
        includeSynonyms: false,
      });
      const entries = resources[0]!.configEntries.map((each) => [
        each.configName,
        each.configValue,
      ]);
      expect(Object.fromEntries(entries)).toMatchObject(config);
    }
  });

  test("has every acknowledged record at its offset, also those that only the journal held", async () => {
    expect(await cluster.readTopic("orders")).toMatchObject(written.records.orders);
  });

  test("has the last value of each key of a compacted topic", async () => {
    expect(await cluster.readTopic("profiles")).toMatchObject(written.records.profiles);
  });

  test("has the records and offsets of committed transactions, and aborts the open one", async () => {
    const producer = clientOf("alice").producer({ transactionalId: "teller" });
    await producer.connect();
    onTestFinished(() => producer.disconnect());
    const transaction = await producer.transaction();
    await transaction.send({ topic: "payments", messages: [{ value: "new-payment" }] });
    await transaction.commit();
    const expected = [...written.records.payments, { value: "new-payment" }];
    expect(await cluster.readTopic("payments")).toMatchObject(expected);
    expect(await offsetsOf("billing")).toEqual(written.offsets.billing);
  });

  test("has a group's committed offsets", async () => {
    expect(await offsetsOf("shipping")).toEqual(written.offsets.shipping);
  });

  test("authenticates its users, and enforces their ACLs", async () => {
    const producer = clientOf("bob").producer();
    await producer.connect();
    onTestFinished(() => producer.disconnect());
    const sent = producer.send({
      topic: written.acl.resourceName,
      messages: [{ value: "denied" }],
    });
    await expect(sent).rejects.toMatchObject({ type: "TOPIC_AUTHORIZATION_FAILED" });
  });

  test("has its schemas", async () => {
    const response = await fetch(`${cluster.schemaRegistryUrl}/subjects/orders-value/versions/1`);
    expect(await response.json()).toMatchObject(written.schema);
  });

  test("gains share groups, and keeps an operator's downgrade across a restart", async () => {
    await until(async () => (await shareVersion()) === 2, "share.version is 2");
    const safeDowngrade = { feature: "share.version", maxVersionLevel: 0, upgradeType: 2 };
    const request = { timeoutMs: 60_000, featureUpdates: [safeDowngrade] };
    expect(await send(APIS.updateFeatures, 1, request)).toMatchObject({ errorCode: 0 });
    await cluster.powerOff();
    await cluster.start();
    expect(await shareVersion()).toBe(0);
  });
});
