// A power loss on real ext4 and the kernel's page cache. All other power-loss tests rely on an
// emulation, which could share a wrong assumption with the broker.
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { type Cluster, type Config, startCluster } from "../../../src/index.ts";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { BROKER_DEFAULTS, killNow, START_TIMEOUT_MS } from "../../support/clusters.ts";
import { kafkaClient, kafkaClientWith, readTopic } from "../../support/kafkajs-log.ts";
import { until } from "../../support/until.ts";
import { findLoopDiskProblem, LoopDisk } from "./loop-disk.ts";

const RECORDS_PER_ROUND = 6_000;
const RECORDS_PER_REQUEST = 8;
const PRODUCER_COUNT = 4;
const RETRY_BACKOFF_MS = 100;
const TOPIC = "orders";
/** Makes a partition fill a segment of 1 MiB in the second round. */
const VALUE_BYTES = 500;

const problem = await findLoopDiskProblem();
if (problem !== null) console.warn(`Skipping the ext4 tests: ${problem}`);

describe.skipIf(problem !== null)("a power loss of all nodes on ext4", () => {
  // A partition that is written to alone fsyncs its segment, and several share the journal.
  test.each([
    { partitions: 1, usesJournal: false },
    { partitions: 4, usesJournal: true },
  ])(
    "loses no acknowledged record with flush.messages=1 (partitions: $partitions)",
    async ({ partitions, usesJournal }) => {
      const config = { "flush.messages": 1 };
      const { lost, hasReplayedJournal } = await run({ partitions, config, rounds: 3 });
      expect(lost).toEqual([]);
      expect(hasReplayedJournal).toBe(usesJournal);
    },
  );

  test("loses acknowledged records without fsync", async () => {
    const { lost } = await run({ partitions: 4, config: {}, rounds: 1 });
    expect(lost.length).toBeGreaterThan(0);
  });
});

interface Scenario {
  readonly partitions: number;
  /** Topic configs. */
  readonly config: Config;
  /** The number of power losses. */
  readonly rounds: number;
}

/** Gives each of three nodes its own file system, and runs the scenario. */
function run(scenario: Scenario) {
  return withTemporaryFolder(async (folder) => {
    const disks: LoopDisk[] = [];
    try {
      for (const id of [1, 2, 3]) disks.push(await LoopDisk.create(join(folder, `disk-${id}`)));
      return await runOn(disks, scenario);
    } finally {
      for (const disk of disks) await disk.close();
    }
  });
}

async function runOn(disks: readonly LoopDisk[], { partitions, config, rounds }: Scenario) {
  const wait = { timeoutMs: START_TIMEOUT_MS };
  await using cluster = await startCluster({
    profile: "durable",
    nodes: disks.map(({ mountPoint }) => ({ config: { "log.dirs": join(mountPoint, "data") } })),
    config: {
      ...BROKER_DEFAULTS,
      "offsets.topic.num.partitions": 1,
      "group.initial.rebalance.delay.ms": 0,
    },
    topics: { [TOPIC]: { partitions, config: { "segment.bytes": 1024 * 1024, ...config } } },
    ledger: false,
    ...wait,
  });
  const acknowledged: string[] = [];
  for (let round = 1; round <= rounds; round += 1) {
    acknowledged.push(...(await produceAndKill(cluster, partitions, round)));
    await Promise.all(disks.map((disk) => disk.losePower()));
    await cluster.start(wait);
    await cluster.waitUntilHealthy(wait);
  }
  const entries = await readTopic(kafkaClient(...cluster.brokers), TOPIC);
  const stored = new Set(entries.map(({ value }) => value.trimEnd()));
  const lost = acknowledged.filter((id) => !stored.has(id));
  console.log(
    `Lost ${lost.length} of ${acknowledged.length} acknowledged records`,
    JSON.stringify({ partitions, config, rounds }),
  );
  const logs = await Promise.all(cluster.nodes.map((node) => node.logs()));
  return { lost, hasReplayedJournal: logs.some((log) => log.includes("Replayed journal")) };
}

/** Kills all nodes while acks=all requests are in flight. Returns the acknowledged records' ids. */
async function produceAndKill(cluster: Cluster, partitions: number, round: number) {
  const kafka = kafkaClientWith({ brokers: cluster.brokers, retry: { retries: 0 } });
  const acknowledged: string[] = [];
  const state = { nextId: 0, isKilled: false, lastError: "" };
  const produce = async (): Promise<void> => {
    const producer = kafka.producer();
    while (!state.isKilled) {
      const ids = Array.from({ length: RECORDS_PER_REQUEST }, () => `${round}-${state.nextId++}`);
      const messages = ids.map((id, index) => ({
        value: id.padEnd(VALUE_BYTES),
        partition: index % partitions,
      }));
      try {
        await producer.connect();
        await producer.send({ topic: TOPIC, acks: -1, messages });
        acknowledged.push(...ids);
      } catch (error) {
        state.lastError = String(error);
        await pause(RETRY_BACKOFF_MS);
      }
    }
    await producer.disconnect();
  };
  const producers = Array.from({ length: PRODUCER_COUNT }, produce);
  try {
    await until(
      () => acknowledged.length >= RECORDS_PER_ROUND,
      `${RECORDS_PER_ROUND} records are acknowledged`,
      () => Promise.resolve(state.lastError),
    );
    await killNow(cluster.nodes);
  } finally {
    state.isKilled = true;
    await Promise.all(producers);
  }
  return acknowledged;
}
