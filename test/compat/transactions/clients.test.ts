import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { START_TIMEOUT_MS } from "../../support/clusters.ts";
import { verified } from "../../support/compatibility/verified.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { until } from "../../support/until.ts";
import { type ClientName, StockClient } from "./clients.ts";
import { request, untilState } from "./requests.ts";

/** How each library reports that another producer has taken over its transactional id. */
const FENCED: Readonly<Record<ClientName, RegExp>> = {
  kafkajs: /INVALID_PRODUCER_EPOCH/,
  librdkafka: /_FENCED/,
  java: /ProducerFencedException/,
  "franz-go": /PRODUCER_FENCED/,
  sarama: /newer producer with the same transactionalId/,
};

/** The libraries that use the protocol of KIP-890 if `transaction.version` is 2. */
const SUPPORTS_VERSION_2: readonly ClientName[] = ["java", "franz-go"];

const SAFE_DOWNGRADE = 2;

let cluster: Cluster;
const clients = new Map<ClientName, StockClient>();

beforeAll(async () => {
  const config = { "transaction.abort.timed.out.transaction.cleanup.interval.ms": 100 };
  cluster = await startCluster({
    profile: "durable",
    nodes: 3,
    config,
    timeoutMs: START_TIMEOUT_MS,
  });
});

afterAll(async () => {
  await Promise.all(Array.from(clients.values(), (client) => client.close()));
  await cluster.close();
});

describe("transaction.version=2", () => {
  for (const name of Object.keys(FENCED) as ClientName[]) defineTests(name, 2);
});

describe("transaction.version=1", () => {
  beforeAll(() => downgradeTransactionVersion(1));
  for (const name of SUPPORTS_VERSION_2) defineTests(name, 1);
});

function defineTests(name: ClientName, transactionVersion: number): void {
  const isClassic = transactionVersion < 2 || !SUPPORTS_VERSION_2.includes(name);

  /** Creates a topic with a partition on each node. Its name also serves as the transactional id. */
  async function setUp(scenario: string) {
    const id = `${name}-${transactionVersion}-${scenario}`;
    await cluster.createTopic(id, { partitions: 3 });
    const client = clients.get(name) ?? new StockClient(name, cluster.bootstrapServers);
    clients.set(name, client);
    return { id, client };
  }

  describe(`${name} with ${isClassic ? "the classic protocol" : "KIP-890"}`, () => {
    test("a consumer sees committed transactions and no aborted ones", async () => {
      const { id, client } = await setUp("outcomes");
      const producer = await client.producer(id);
      await producer.write(id, "committed");
      await producer.commit();
      await producer.write(id, "aborted");
      await producer.abort();
      await producer.write(id, "end");
      await producer.commit();
      expect(await client.read(id)).toEqual(inEachPartition("committed", "end"));

      const additions = await cluster.requests({ api: "AddPartitionsToTxn", transactionalId: id });
      expect(additions.length > 0).toBe(isClassic);
      await verified(cluster, name, "records", "idempotence", "transactions");
    });

    test("a new producer aborts the open transaction of the old one, and fences it", async () => {
      const { id, client } = await setUp("fencing");
      const zombie = await client.producer(id);
      await zombie.write(id, "zombie");
      const successor = await client.producer(id);
      await expect(zombie.commit()).rejects.toThrow(FENCED[name]);
      await successor.write(id, "end");
      await successor.commit();
      expect(await client.read(id)).toEqual(inEachPartition("end"));
    });

    test("the coordinator aborts a transaction that exceeds its timeout", async () => {
      const { id, client } = await setUp("timeout");
      const slow = await client.producer(id, 60_000);
      await slow.write(id, "expired");
      // This transaction is behind the open one, so consumers cannot read it yet.
      const other = await client.producer(`${id}-other`);
      await other.write(id, "end");
      await other.commit();

      const coordinator = await cluster.coordinatorOf({ transactionalId: id });
      await coordinator.skewClock(61_000);
      await untilState(cluster, id, "CompleteAbort");
      await coordinator.skewClock(0);
      expect(await client.read(id)).toEqual(inEachPartition("end"));
      // With KIP-890, the abort's epoch bump looks like that of the producer's own abort, as in Kafka.
      await expect(slow.commit()).rejects.toThrow(
        isClassic ? FENCED[name] : /InvalidTxnStateException|INVALID_TXN_STATE/,
      );
    });

    test("offsets that are sent to a transaction count only if it commits", async () => {
      const { id, client } = await setUp("offsets");
      const from = `${id}-input`;
      await createInput(from, ["first", "second", "end"]);
      const copy = async (outcome: "commit" | "abort") => {
        const value = await client.copy({ id, from, to: id, outcome });
        await untilState(cluster, id, outcome === "commit" ? "CompleteCommit" : "CompleteAbort");
        return value;
      };
      expect(await copy("commit")).toBe("first");
      expect(await copy("abort")).toBe("second");
      expect(await copy("commit")).toBe("second");
      expect(await copy("commit")).toBe("end");
      expect(await client.read(id)).toEqual(inEachPartition("first", "second", "end"));
      expect(await cluster.requests({ api: "OffsetCommit", group: id })).toEqual([]);
    });
  });
}

function inEachPartition(...values: string[]): string[][] {
  return [values, values, values];
}

async function createInput(topic: string, values: readonly string[]): Promise<void> {
  await cluster.createTopic(topic);
  const producer = kafkaClient(...cluster.brokers).producer({ idempotent: true });
  await producer.connect();
  await producer.send({ topic, messages: values.map((value) => ({ value })) });
  await producer.disconnect();
}

/** Lowers the feature's level, and waits until every broker reports it to clients. */
async function downgradeTransactionVersion(level: number): Promise<void> {
  const feature = "transaction.version";
  const response = await request(cluster.node(1), APIS.updateFeatures, 2, {
    timeoutMs: 60_000,
    validateOnly: false,
    featureUpdates: [
      { feature, maxVersionLevel: level, allowDowngrade: false, upgradeType: SAFE_DOWNGRADE },
    ],
  });
  expect(response).toMatchObject({ errorCode: 0 });
  for (const node of cluster.nodes) {
    await until(async () => {
      const software = { clientSoftwareName: "test", clientSoftwareVersion: "1" };
      const { finalizedFeatures } = await request(node, APIS.apiVersions, 3, software);
      return finalizedFeatures.find(({ name }) => name === feature)?.maxVersionLevel === level;
    }, `node ${node.id} reports ${feature}=${level}`);
  }
}
