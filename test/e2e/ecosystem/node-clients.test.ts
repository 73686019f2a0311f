import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { START_TIMEOUT_MS } from "../../support/clusters.ts";
import { verified } from "../../support/compatibility/verified.ts";
import { jsonOutputOf, outputOf } from "../../support/programs.ts";
import { PEERS_FOLDER } from "../../support/python.ts";
import { until } from "../../support/until.ts";

const WAIT = { timeoutMs: START_TIMEOUT_MS };
const FOLDER = "test/e2e/ecosystem/node-clients";
/** In the order of their ids in a batch's attributes. */
const CODECS = ["none", "gzip", "snappy", "lz4", "zstd"];

let cluster: Cluster;

beforeAll(async () => {
  await outputOf("bash", [`${FOLDER}/install.sh`]);
  // `storedCodecs` reads segment files, which lag behind under the emulated page cache.
  cluster = await startCluster({
    profile: "durable",
    ...WAIT,
    config: { "holdfast.disk.page.cache": "os" },
  });
});

afterAll(() => cluster.close());

describe.each(["confluent-javascript", "platformatic"] as const)("%s", (client) => {
  const consume = (topic: string, count: number) =>
    run<{ key: string }[]>(client, "consume", topic, topic, count);

  async function createTopic(purpose: string): Promise<string> {
    const topic = `${client}-${purpose}`;
    await cluster.createTopic(topic);
    return topic;
  }

  test("creates, describes and deletes a topic", async () => {
    const topic = `${client}-admin`;
    await run(client, "create", topic);
    await cluster.leaderOf(topic, 1, WAIT);
    await cluster.waitUntilHealthy(WAIT);
    expect(await run(client, "delete", topic)).toEqual({ partitionCount: 2 });
    await until(
      async () => (await cluster.status()).partitions.every((each) => each.topic !== topic),
      `${topic} is deleted`,
    );
    await verified(cluster, client, "admin");
  });

  test("round-trips keys, values and headers with every compression codec", async () => {
    const topic = await createTopic("codecs");
    await run(client, "produce", topic, 20, ...CODECS);
    expect(await consume(topic, 100)).toEqual(CODECS.flatMap((codec) => recordsOf(codec, 20)));
    expect(await storedCodecs(topic)).toEqual(CODECS);
    await verified(cluster, client, "records", "compression");
  });

  test("a group resumes from its committed offset", async () => {
    const topic = await createTopic("group");
    await run(client, "produce", topic, 30, "none");
    const records = recordsOf("none", 30);
    expect(await consume(topic, 12)).toEqual(records.slice(0, 12));
    expect(await consume(topic, 18)).toEqual(records.slice(12));
    await verified(cluster, client, "groups");
  });

  test("a consumer sees committed transactions and no aborted ones", async () => {
    const topic = await createTopic("transactions");
    await run(client, "transact", topic);
    expect((await consume(topic, 2)).map(({ key }) => key)).toEqual(["first", "third"]);
    await verified(cluster, client, "transactions");
  });

  test("an idempotent producer stores each record once across a lost ack and a leader crash", async () => {
    const topic = await createTopic("failover");
    const writes = { api: "Produce", topic, skip: 5, times: 1 };
    await cluster.injectRequestFault({ ...writes, action: "drop-response" });
    const kill = await cluster.injectRequestFault({ ...writes, action: "kill" });
    await run(client, "produce", topic, 300, "none");
    await kill.waitForHit(WAIT);
    await cluster.start(WAIT);
    await cluster.waitUntilHealthy(WAIT);
    expect(await consume(topic, 300)).toEqual(recordsOf("none", 300));
    await verified(cluster, client, "idempotence", "failover");
  });
});

test("a microservice handles an event, and its client gets a reply and an error", async () => {
  for (const topic of ["order.created", "order.total", "order.total.reply"]) {
    await cluster.createTopic(topic, { partitions: 3 });
  }
  expect(await run("nestjs")).toEqual({
    event: { id: 7 },
    reply: { total: 6 },
    error: "The order is empty",
  });
  await verified(cluster, "nestjs");
});

/** Runs a program from node-clients/ with the installed packages, and returns what it prints. */
function run<T>(program: string, ...args: (string | number)[]): Promise<T> {
  return jsonOutputOf<T>("env", [
    `NODE_PATH=${join(PEERS_FOLDER, "node-clients/node_modules")}`,
    process.execPath,
    ...[`${FOLDER}/${program}.cjs`, cluster.bootstrapServers, ...args.map(String)],
  ]);
}

function recordsOf(codec: string, count: number) {
  return Array.from({ length: count }, (_, n) => ({
    key: `${codec}-${n}`,
    value: "ab".repeat(100),
    codec,
  }));
}

/** Returns the codecs in a topic's first segment, since a client may silently skip compression. */
async function storedCodecs(topic: string): Promise<string[]> {
  const LENGTH = 8;
  const ATTRIBUTES = 21;
  const CODEC_MASK = 0b111;
  const { dataDir } = await cluster.leaderOf(topic, 0, WAIT);
  const segment = readFileSync(join(dataDir, `${topic}-0`, `${"0".repeat(20)}.log`));
  const codecs = new Set<string>();
  for (let at = 0; at < segment.length; at += LENGTH + 4 + segment.readInt32BE(at + LENGTH)) {
    codecs.add(CODECS[segment.readInt16BE(at + ATTRIBUTES) & CODEC_MASK]!);
  }
  return [...codecs];
}
