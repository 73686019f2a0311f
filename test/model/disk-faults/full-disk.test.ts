import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import kafkajs, { type Admin } from "kafkajs";
import { beforeEach, expect, test } from "vitest";
import { connectTo } from "../../support/connect.ts";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { portOf, START_TIMEOUT_MS, startNodes, waitForLog } from "../../support/clusters.ts";
import { kafkaClient, kafkaClientWith, readTopic } from "../../support/kafkajs-log.ts";
import { SmallFileSystem, whyNoSmallFileSystem } from "../../support/small-file-system.ts";
import { retryUntilSuccess, until } from "../../support/until.ts";

// Disks that are really full. Each one holds the metadata log too.

const MIB = 1024 * 1024;
const DISK_BYTES = 16 * MIB;
const RECORD_BYTES = 200_000;
/** A replica.lag.time.max.ms that no test reaches. */
const NO_LAG_LIMIT_MS = 86_400_000;
const TOPIC = "orders";
/** A topic that nothing is deleted from. */
const BYSTANDER = "payments";

const skipReason = whyNoSmallFileSystem();
if (skipReason !== null) console.warn(`Skipping the tests on a full disk: ${skipReason}`);
beforeEach(({ skip }) => skip(skipReason !== null, skipReason ?? ""));

interface World {
  readonly cluster: Cluster;
  readonly disks: readonly SmallFileSystem[];
  /** Runs an admin request until it succeeds. */
  readonly request: (use: (admin: Admin) => Promise<unknown>) => Promise<unknown>;
}

/**
 * Runs `use` on a cluster with one node per entry of `isSmall`. Then checks that the small disks are
 * freed, that all replicas are in sync and take writes, and that the other topic is intact.
 */
function expectFreed(
  isSmall: readonly boolean[],
  use: (world: World) => Promise<void>,
  config: Record<string, number> = {},
) {
  return withTemporaryFolder(async (folder) => {
    const mounted = await Promise.all(
      isSmall.map(async (small, index) =>
        small ? await SmallFileSystem.mount(join(folder, `disk-${index}`), DISK_BYTES) : null,
      ),
    );
    const disks = mounted.filter((disk) => disk !== null);
    const cluster = await startCluster({
      profile: "durable",
      nodes: mounted.map((disk) => ({ config: { "log.dirs": disk?.path ?? "." } })),
      timeoutMs: START_TIMEOUT_MS,
      ledger: false,
      config: {
        "holdfast.disk.page.cache": "os",
        "log.initial.task.delay.ms": 0,
        // A full disk is checked more often, but the leader of a full follower is not.
        ...(isSmall.includes(false) && { "log.retention.check.interval.ms": 500 }),
        "replica.lag.time.max.ms": 2_000,
        ...config,
      },
      topics: { [TOPIC]: { config: { "segment.bytes": MIB } }, [BYSTANDER]: {} },
    });
    try {
      await retryUntilSuccess(() => send(cluster, BYSTANDER, "before"));
      await use({ cluster, disks, request: (each) => requestUntilSuccess(cluster, each) });
      await until(() => disks.every(({ freeBytes }) => freeBytes > 4 * MIB), "the disks are freed");
      await cluster.waitUntilHealthy({ timeoutMs: START_TIMEOUT_MS });
      await retryUntilSuccess(() => send(cluster, BYSTANDER, "after"));
      const entries = await readTopic(kafkaClient(...cluster.brokers), BYSTANDER);
      expect([...new Set(entries.map(({ value }) => value))]).toEqual(["before", "after"]);
    } finally {
      await cluster.close();
      for (const disk of disks) disk.unmount();
    }
  });
}

/** Sends one record without retries. */
async function send(cluster: Cluster, topic: string, value: string, acks = -1): Promise<void> {
  const retry = { retries: 0 };
  const producer = kafkaClientWith({ brokers: [...cluster.brokers], retry }).producer({ retry });
  try {
    await producer.connect();
    await producer.send({ topic, acks, messages: [{ value }] });
  } finally {
    await producer.disconnect();
  }
}

function requestUntilSuccess(cluster: Cluster, use: (admin: Admin) => Promise<unknown>) {
  return retryUntilSuccess(async () => {
    const admin = kafkaClient(...cluster.brokers).admin();
    try {
      await admin.connect();
      return await use(admin);
    } finally {
      await admin.disconnect();
    }
  });
}

async function produce(cluster: Cluster, bytes: number, acks = -1): Promise<void> {
  for (let sentBytes = 0; sentBytes < bytes; sentBytes += RECORD_BYTES) {
    await send(cluster, TOPIC, "x".repeat(RECORD_BYTES), acks);
  }
}

/** Produces until the given nodes are out of space. With acks=all, the last one would never be. */
async function produceUntilFull(cluster: Cluster, nodeIds: readonly number[]): Promise<void> {
  const hasFailed = async (id: number) => (await cluster.node(id).logs()).includes("ENOSPC");
  await until(async () => {
    await produce(cluster, MIB, 1).catch(() => undefined);
    return (await Promise.all(nodeIds.map(hasFailed))).every(Boolean);
  }, "the disks are full");
}

/** kafkajs cannot do this: it first requests the latest offset, which a new leader may not know. */
async function deleteCommittedRecords(cluster: Cluster): Promise<void> {
  const client = await connectTo(portOf(await cluster.leaderOf(TOPIC)));
  try {
    const partitions = [{ partitionIndex: 0, offset: -1 }];
    const body = { topics: [{ name: TOPIC, partitions }], timeoutMs: 30_000 };
    const { topics } = await client.request(APIS.deleteRecords, 2, body);
    expect(topics[0]?.partitions[0]?.errorCode).toBe(0);
  } finally {
    client.close();
  }
}

function setConfig(config: Record<string, number>) {
  const configEntries = Object.entries(config).map(([name, value]) => ({
    name,
    value: `${value}`,
  }));
  const resources = [{ type: kafkajs.ConfigResourceTypes.TOPIC, name: TOPIC, configEntries }];
  return (admin: Admin) => admin.alterConfigs({ validateOnly: false, resources });
}

test("a lower retention.bytes frees a follower's disk", () =>
  expectFreed([false, false, true], async ({ cluster, request }) => {
    await cluster.moveLeader(TOPIC, 0, { to: 1 });
    await produceUntilFull(cluster, [3]);
    await request(setConfig({ "retention.bytes": 2 * MIB }));
  }));

test("DeleteRecords frees the disks of all nodes", () =>
  expectFreed([true, true, true], async ({ cluster }) => {
    await produceUntilFull(cluster, [1, 2, 3]);
    await retryUntilSuccess(() => deleteCommittedRecords(cluster));
  }));

test.each([
  { minIsr: 2, lagMaxMs: 2_000 },
  { minIsr: 2, lagMaxMs: NO_LAG_LIMIT_MS },
  { minIsr: 1, lagMaxMs: NO_LAG_LIMIT_MS },
])(
  "retention frees disks that filled up one after the other (min ISR $minIsr, lag limit $lagMaxMs ms)",
  ({ minIsr, lagMaxMs }) =>
    expectFreed(
      [true, true, true],
      async ({ cluster, disks, request }) => {
        await cluster.moveLeader(TOPIC, 0, { to: 1 });
        await produce(cluster, 8 * MIB);
        for (const [fullCount, id] of [3, 2, 1].entries()) {
          disks[id - 1]!.fillUp();
          await produceUntilFull(cluster, [id]);
          const spaceCount = 2 - fullCount;
          if (spaceCount >= minIsr) await retryUntilSuccess(() => send(cluster, TOPIC, "acks=all"));
        }
        await request(setConfig({ "retention.ms": 1 }));
      },
      { "min.insync.replicas": minIsr, "replica.lag.time.max.ms": lagMaxMs },
    ),
);

test("all nodes restart on full disks, which a lower retention.ms then frees", () =>
  expectFreed([true, true, true], async ({ cluster, request }) => {
    await produceUntilFull(cluster, [1, 2, 3]);
    await Promise.all(cluster.nodes.map((node) => node.stop()));
    await startNodes(cluster.nodes);
    await request(setConfig({ "retention.ms": 1 }));
  }));

test("min.insync.replicas=1 lets retention free disks that filled up since the last checkpoint", () =>
  expectFreed([true, true, true], async ({ cluster, disks, request }) => {
    const paths = disks.map(({ path }) => join(path, "replication-offset-checkpoint"));
    const oldCheckpoints = paths.map((path) => ({ path, content: readFileSync(path) }));
    await produceUntilFull(cluster, [1, 2, 3]);
    await cluster.kill();
    for (const { path, content } of oldCheckpoints) writeFileSync(path, content);
    await startNodes(cluster.nodes);
    await request(setConfig({ "retention.ms": 1, "min.insync.replicas": 1 }));
  }));

test("a crashed node starts with no byte free, and deleting a topic frees its disk", () =>
  expectFreed([true], async ({ cluster, disks: [disk], request }) => {
    await produce(cluster, 8 * MIB);
    await cluster.kill();
    disk!.fillUp();
    expect(disk!.freeBytes).toBe(0);
    await startNodes(cluster.nodes);
    await waitForLog(cluster.node(1), "Log directory is full");
    await expect(send(cluster, BYSTANDER, "rejected")).rejects.toThrow();
    await request((admin) => admin.deleteTopics({ topics: [TOPIC] }));
  }));

test("a reassignment frees a disk that another program has filled", () =>
  expectFreed([false, false, true], async ({ cluster, disks: [disk], request }) => {
    await produce(cluster, 8 * MIB);
    disk!.fillUp();
    const topics = [{ topic: TOPIC, partitionAssignment: [{ partition: 0, replicas: [1, 2] }] }];
    await request((admin) => admin.alterPartitionReassignments({ topics }));
  }));
