// Write errors from the real kernel. Linux reports one only once, and then treats the lost pages as
// clean, so they stay readable and later fsyncs succeed. No injected fault behaves like that.
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { WRITE_BEHIND_BYTES } from "../../../src/storage/manager/monitored-disk.ts";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { BROKER_DEFAULTS, START_TIMEOUT_MS } from "../../support/clusters.ts";
import { kafkaClientWith } from "../../support/kafkajs-log.ts";
import { retryUntilSuccess, until } from "../../support/until.ts";
import { findLoopDiskProblem, LoopDisk } from "./loop-disk.ts";

const TOPIC = "orders";
const VALUE_BYTES = 50_000;
/** This many records start a background fsync. */
const RECORD_COUNT = Math.ceil(WRITE_BEHIND_BYTES / VALUE_BYTES) + 1;
const WAIT = { timeoutMs: START_TIMEOUT_MS };

const problem = await findLoopDiskProblem();
if (problem !== null) console.warn(`Skipping the ext4 tests: ${problem}`);

describe.skipIf(problem !== null)("a background fsync that fails on ext4", () => {
  test.each([
    { nodeCount: 1, end: "kill" },
    { nodeCount: 1, end: "stop" },
    { nodeCount: 3, end: "kill" },
  ] as const)(
    "takes the directory offline, and a restart writes the lost pages again (nodes: $nodeCount, $end)",
    ({ nodeCount, end }) =>
      withTemporaryFolder(async (folder) => {
        const disk = await LoopDisk.createThin(join(folder, "disk"));
        try {
          const acknowledged = await run(disk, folder, nodeCount, end);
          await disk.losePower();
          const segment = `data/${TOPIC}-0/${"0".repeat(20)}.log`;
          const stored = await readFile(join(disk.mountPoint, segment));
          expect(acknowledged.filter((id) => !stored.includes(valueOf(id)))).toEqual([]);
        } finally {
          await disk.close();
        }
      }),
  );
});

/**
 * Makes the device of the leader, node 1, reject writes, then restarts that node and shuts it down
 * cleanly. Returns the ids of the acknowledged records.
 */
async function run(disk: LoopDisk, folder: string, nodeCount: number, end: "kill" | "stop") {
  const onDisk = {
    "log.dirs": join(disk.mountPoint, "data"),
    "metadata.log.dir": join(folder, "metadata"),
  };
  await using cluster = await startCluster({
    profile: "durable",
    nodes: [{ config: onDisk }, {}, {}].slice(0, nodeCount),
    config: {
      ...BROKER_DEFAULTS,
      // The fsync of a checkpoint must not be the first to meet the error.
      "log.flush.offset.checkpoint.interval.ms": 3_600_000,
      "replica.high.watermark.checkpoint.interval.ms": 3_600_000,
    },
    ledger: false,
    ...WAIT,
  });
  const node = cluster.node(1);
  await createTopic(cluster, [1, 2, 3].slice(0, nodeCount));
  const acknowledged: string[] = [];
  await retryUntilSuccess(() => produce(cluster, ["first"], acknowledged));
  await disk.rejectNewBlocks();
  const ids = Array.from({ length: RECORD_COUNT }, (_, index) => `record-${index}`);
  // The responses to the last records race with the failure.
  await Promise.allSettled([produce(cluster, ids, acknowledged)]);
  expect(acknowledged.length).toBeGreaterThan(RECORD_COUNT / 2);
  await until(
    async () => (await node.logs()).includes("Log directory is offline"),
    "the log directory is offline",
  );
  if (nodeCount > 1) {
    // Another replica becomes the leader.
    await retryUntilSuccess(() => produce(cluster, ["failover"], acknowledged));
  }
  await disk.acceptNewBlocks();
  await node[end]();
  if (end === "stop") {
    expect(node.state).toBe("crashed");
    expect(await node.logs()).toContain("Shutdown is not clean");
  }
  await node.start(WAIT);
  await cluster.waitUntilHealthy(WAIT);
  await node.stop();
  expect(node.state).toBe("stopped");
  return acknowledged;
}

async function createTopic(cluster: Cluster, replicas: number[]): Promise<void> {
  const admin = kafkaClientWith({ brokers: cluster.brokers }).admin();
  try {
    await admin.connect();
    const replicaAssignment = [{ partition: 0, replicas }];
    await admin.createTopics({ topics: [{ topic: TOPIC, replicaAssignment }] });
  } finally {
    await admin.disconnect();
  }
  await cluster.waitUntilHealthy(WAIT);
}

/** Sends one request per record with acks=all and no retries. Adds the ids to `acknowledged`. */
async function produce({ brokers }: Cluster, ids: string[], acknowledged: string[]): Promise<void> {
  const producer = kafkaClientWith({ brokers, retry: { retries: 0 } }).producer();
  try {
    await producer.connect();
    for (const id of ids) {
      await producer.send({ topic: TOPIC, acks: -1, messages: [{ value: valueOf(id) }] });
      acknowledged.push(id);
    }
  } finally {
    await producer.disconnect();
  }
}

function valueOf(id: string): string {
  return id.padEnd(VALUE_BYTES, ".");
}
