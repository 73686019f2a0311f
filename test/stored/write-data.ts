// Writes a data directory with the build in a checkout, and saves what kafkajs got acknowledged. See README.md.
import assert from "node:assert/strict";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import kafkajs, { type Producer } from "kafkajs";
import type * as Holdfast from "../../src/index.ts";
import { kafkaClientWith } from "../support/kafkajs-log.ts";
import { retryUntilSuccess, until } from "../support/until.ts";
import { filesWith, pack } from "./archive.ts";

const [checkout, name] = process.argv.slice(2);
assert(checkout !== undefined && name !== undefined, "Usage: write-data.ts CHECKOUT NAME");
const entry = pathToFileURL(resolve(checkout, "dist/lib/index.mjs"));
const { startCluster } = (await import(entry.href)) as typeof Holdfast;

const NODES = ["node-1", "node-2", "node-3"];
const USERS = { alice: "password-of-alice", bob: "password-of-bob" };
const SCHEMA = '{"type":"record","name":"Order","fields":[{"name":"id","type":"string"}]}';
/** The configs keep every record for good, so that the data does not age. */
const CONFIG = { "retention.ms": "-1", "segment.ms": "600000" };
const TOPICS = {
  orders: { partitions: 2, config: CONFIG },
  payments: { partitions: 1, config: CONFIG },
  profiles: {
    partitions: 1,
    config: {
      ...CONFIG,
      "cleanup.policy": "compact",
      "delete.retention.ms": "3153600000000",
      "min.cleanable.dirty.ratio": "0.01",
    },
  },
};

interface Sent {
  readonly partition: number;
  readonly key: string;
  readonly value: string | null;
}

const dataDir = mkdtempSync(join(tmpdir(), "holdfast-stored-"));
const cluster = await startCluster({
  dataDir,
  profile: "durable",
  topics: TOPICS,
  security: { sasl: "scram-sha-512", users: USERS },
  config: {
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
    "log.cleaner.backoff.ms": 100,
    "metadata.log.max.record.bytes.between.snapshots": 1024,
    "holdfast.log.dir.reserve.bytes": 4096,
    // Only an fsync makes a write survive the power loss.
    "holdfast.disk.page.cache.age.ms": 3_600_000,
  },
});
const kafka = kafkaClientWith({
  brokers: [...cluster.brokers],
  sasl: { mechanism: "scram-sha-512", username: "alice", password: USERS.alice },
});
const admin = kafka.admin();
const producer = kafka.producer({ idempotent: true });
const teller = kafka.producer({ transactionalId: "teller", transactionTimeout: 900_000 });
await Promise.all([admin.connect(), producer.connect(), teller.connect()]);

/** The timestamp of the next records. */
let timestampMs = Date.now();

/** Makes the next record of each partition start a segment. */
function rollSegments(): void {
  timestampMs += 2 * Number(CONFIG["segment.ms"]);
}

/** Sends at most one record to each partition, and returns them with the offsets that the broker has acknowledged. */
async function send(sender: Pick<Producer, "send">, topic: string, ...records: Sent[]) {
  const common = { headers: { source: topic }, timestamp: String(timestampMs) };
  const messages = records.map((record) => ({ ...record, ...common }));
  const acks = await sender.send({ topic, acks: -1, messages });
  return records.map((record) => ({
    ...record,
    headers: [{ key: "source", value: topic }],
    offset: Number(acks.find(({ partition }) => partition === record.partition)!.baseOffset),
  }));
}

function sendOrders(label: string) {
  const records = [0, 1].map((partition) => ({
    partition,
    key: `customer-${partition}`,
    value: `${label}-${partition}`,
  }));
  return send(producer, "orders", ...records);
}

const sendProfile = (key: string, value: string | null) =>
  send(producer, "profiles", { partition: 0, key, value });

async function pay(value: string, billedOffset: string) {
  const transaction = await teller.transaction();
  const records = await send(transaction, "payments", { partition: 0, key: "account", value });
  const topics = [{ topic: "orders", partitions: [{ partition: 0, offset: billedOffset }] }];
  await transaction.sendOffsets({ consumerGroupId: "billing", topics });
  return { transaction, records };
}

// Compaction: a replaced value and a deleted one disappear from every replica.
await sendProfile("ada", "replaced-profile");
await sendProfile("bea", "replaced-by-tombstone");
const profiles = [
  ...(await sendProfile("ada", "profile-ada")),
  ...(await sendProfile("bea", null)),
];
rollSegments();
profiles.push(...(await sendProfile("cyd", "profile-cyd")));
const isCompacted = (node: string) => {
  const path = join(dataDir, node, "cleaner-offset-checkpoint");
  return existsSync(path) && readFileSync(path, "utf8").includes("profiles 0 4");
};
await until(() => NODES.every(isCompacted), "every replica is compacted");

// A rolling restart raises the leader epochs, and adds enough metadata for further snapshots.
for (const node of cluster.nodes) {
  await node.restart();
  await cluster.waitUntilHealthy();
}

const orders = await sendOrders("first-order");
const shipped = [0, 1].map((partition) => ({ partition, offset: "1" }));
await retryUntilSuccess(() =>
  admin.setOffsets({ groupId: "shipping", topic: "orders", partitions: shipped }),
);

const payments = [];
for (const [index, outcome] of (["commit", "abort", "commit"] as const).entries()) {
  const { transaction, records } = await pay(`payment-${index}-${outcome}`, String(index));
  await transaction[outcome]();
  // The roll leaves the aborted transaction in the index of a segment that no recovery scans.
  if (outcome === "abort") rollSegments();
  else payments.push(...records);
}
await pay("payment-left-open", "3");

const acl = {
  resourceType: kafkajs.AclResourceTypes.TOPIC,
  resourceName: "payments",
  resourcePatternType: kafkajs.ResourcePatternTypes.LITERAL,
  principal: "User:bob",
  host: "*",
  operation: kafkajs.AclOperationTypes.WRITE,
  permissionType: kafkajs.AclPermissionTypes.DENY,
};
await admin.createAcls({ acl: [acl] });

const registered = await fetch(`${cluster.schemaRegistryUrl}/subjects/orders-value/versions`, {
  method: "POST",
  headers: { "content-type": "application/json" },
  body: JSON.stringify({ schema: SCHEMA }),
});
const { id: schemaId } = (await registered.json()) as { id: number };

// A write goes to the journal if it follows one to another partition.
for (let index = 0; index < 4; index += 1) orders.push(...(await sendOrders(`order-${index}`)));
await cluster.powerOff();
await Promise.all([admin.disconnect(), producer.disconnect(), teller.disconnect()]);
await cluster.close();

// These files are output, which no later start reads, and they have paths.
for (const file of readdirSync(dataDir).filter((each) => /^node-\d\./.test(each)))
  rmSync(join(dataDir, file));

const segmentsWith = (text: string) =>
  filesWith(dataDir, text).filter((file) => file.endsWith(".log"));
assert.deepEqual(segmentsWith("replaced-"), []);
const onlyInJournal = orders
  .map(({ value }) => value!)
  .filter((value) => segmentsWith(value).length === 0);
assert(onlyInJournal.length > 0, "The recovery would not need the journal");
for (const node of NODES) {
  const files = readdirSync(join(dataDir, node, "__cluster_metadata-0"));
  assert(!files.includes(`${"0".repeat(20)}.log`), `${node} would not need a metadata snapshot`);
}

const acknowledged = {
  users: USERS,
  acl,
  topics: TOPICS,
  records: { orders: orders.sort((a, b) => a.partition - b.partition), payments, profiles },
  onlyInJournal,
  offsets: { shipping: shipped, billing: [{ partition: 0, offset: "2" }] },
  schema: { id: schemaId, schema: SCHEMA },
};
export type Acknowledged = typeof acknowledged;

pack(dataDir, `test/stored/${name}.tar.gz`, [resolve(checkout), process.cwd()]);
writeFileSync(`test/stored/${name}.json`, `${JSON.stringify(acknowledged, null, 2)}\n`);
rmSync(dataDir, { recursive: true });
