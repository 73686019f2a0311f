import { join } from "node:path";
import { expect, test } from "vitest";
import { type Cluster, type Config, startCluster } from "../../../src/index.ts";
import type { ClientProgram } from "../../support/client-program.ts";
import { START_TIMEOUT_MS } from "../../support/clusters.ts";
import { verified } from "../../support/compatibility/verified.ts";
import { startMirrorMaker } from "../../support/kafka-connect.ts";
import { KafkaProcess } from "../../support/kafka-process.ts";
import { MirroredCluster, PARTITIONS } from "./mirrored-cluster.ts";

const WAIT = { timeoutMs: START_TIMEOUT_MS };
const TOPIC = "orders";
const GROUP = "billing";
const TOPIC_CONFIG = { "retention.ms": "86400000", "max.message.bytes": "2000000" };

/** MirrorMaker's default `offset.lag.max`: how far a translated offset may lie before the exact one. */
const MAX_OFFSET_LAG = 100;

/** One direction of a mirror: `TOPIC` on `source` is copied to `copy` on `target`. */
interface Flow {
  readonly source: MirroredCluster;
  readonly target: MirroredCluster;
  readonly copy: string;
}

test("copies 100,000 records, topic configs and group offsets to and from Kafka while a node is killed", async () => {
  await using cluster = await startCluster({ profile: "durable", ...WAIT });
  await using kafkaNode = await startKafka(cluster);
  const holdfast = new MirroredCluster("holdfast", cluster.bootstrapServers);
  const kafka = new MirroredCluster("kafka", kafkaNode.bootstrap);
  const flows: Flow[] = [
    { source: holdfast, target: kafka, copy: `holdfast.${TOPIC}` },
    { source: kafka, target: holdfast, copy: `kafka.${TOPIC}` },
  ];
  const bothWays = <T>(step: (flow: Flow) => Promise<T>) => Promise.all(flows.map(step));
  const produce = (count: number) => bothWays(({ source }) => source.produce(TOPIC, count));

  await bothWays(({ source }) => source.createTopic(TOPIC, TOPIC_CONFIG));
  await produce(10_000);
  const overrides = {
    ...workerConfig("holdfast", cluster.bootstrapServers),
    ...workerConfig("kafka", kafkaNode.bootstrap),
    ...singleNodeConfig("kafka", "holdfast"),
  };
  await using mirror = startMirrorMaker("both-ways.properties", overrides, cluster.dataDir);
  await bothWays((flow) => untilCopied(mirror, flow));

  // MirrorMaker loses an acknowledgement, and then the node to which it is writing. That node also
  // leads a partition from which MirrorMaker is reading.
  const writes = { api: "Produce", topic: `kafka.${TOPIC}`, times: 1 };
  await cluster.injectRequestFault({ ...writes, action: "drop-response" });
  const kill = await cluster.injectRequestFault({ ...writes, action: "kill", skip: 10 });
  await produce(50_000);
  await kill.waitForHit(WAIT);
  await produce(20_000);
  await bothWays((flow) => untilCopied(mirror, flow));
  const { nodes } = await cluster.status();
  expect(nodes.map(({ state }) => state).sort()).toEqual(["killed", "running", "running"]);
  await cluster.start(WAIT);
  await cluster.waitUntilHealthy(WAIT);

  await bothWays(async (flow) => {
    const { source, target, copy } = flow;
    const group = `${GROUP}-${source.name}`;
    const before = await source.consume(group, TOPIC);
    await untilTranslated(mirror, flow, group, MAX_OFFSET_LAG);
    await source.produce(TOPIC, 20_000);
    await untilCopied(mirror, flow);
    const after = await target.consume(group, copy);

    expect(source.acknowledged).toHaveLength(100_000);
    const consumed = new Set([...before, ...after]);
    expect(source.acknowledged.filter((value) => !consumed.has(value))).toEqual([]);
    expect(after.length).toBeLessThanOrEqual(20_000 + PARTITIONS.length * MAX_OFFSET_LAG);
    await expectSameRecords(flow);
    await expectConfigsToFollow(mirror, flow);
  });
  // Each send has one partition, and all acknowledged records were found above. The brokers cannot see either.
  const report = await cluster.audit({ ...WAIT, allow: ["kafkajs-skips-partition"] });
  expect(report).toMatchObject({ ok: true, doubts: [] });
  await verified(cluster, "mirror-maker");
});

test("moves a topic and its group to Kafka under the same names", async () => {
  await using cluster = await startCluster({ profile: "durable", ...WAIT });
  await using kafkaNode = await startKafka(cluster);
  const config = singleNodeConfig("secondary", "primary");
  const secondary = await failOver(cluster, kafkaNode.bootstrap, config);

  // Holdfast's flush.messages and min.insync.replicas come from its brokers' config, and stay behind.
  expect(Object.keys(await secondary.configOf(TOPIC))).toEqual(["retention.ms"]);
  await verified(cluster, "mirror-maker");
});

test("keeps a standby Holdfast cluster on which a group resumes after the primary loses power", async () => {
  await using primary = await startCluster({ profile: "durable", ...WAIT });
  await using standby = await startCluster({ profile: "durable", ...WAIT });
  await failOver(primary, standby.bootstrapServers);
  await verified(standby, "mirror-maker");
});

/** Mirrors a cluster one way and powers it off. Expects the application to continue on the copy. */
async function failOver(primary: Cluster, secondaryServers: string, config: Config = {}) {
  const source = new MirroredCluster("primary", primary.bootstrapServers);
  const target = new MirroredCluster("secondary", secondaryServers);
  const flow = { source, target, copy: TOPIC };
  await source.createTopic(TOPIC, TOPIC_CONFIG);
  await source.produce(TOPIC, 3000);
  {
    const overrides = {
      "primary.bootstrap.servers": primary.bootstrapServers,
      ...workerConfig("secondary", secondaryServers),
      ...config,
    };
    await using mirror = startMirrorMaker("one-way.properties", overrides, primary.dataDir);
    await source.consume(GROUP, TOPIC);
    await untilCopied(mirror, flow);
    await untilTranslated(mirror, flow, GROUP, 0);
    await source.produce(TOPIC, 300);
    await untilCopied(mirror, flow);
    await expectSameRecords(flow);
    await expectConfigsToFollow(mirror, flow);
    await primary.powerOff();
  }
  await target.produce(TOPIC, 30);
  const unconsumed = [...source.acknowledged.slice(3000), ...target.acknowledged];
  expect((await target.consume(GROUP, TOPIC)).sort()).toEqual(unconsumed.sort());
  return target;
}

/** Waits until each partition of the copy has as many records as its source. */
async function untilCopied(mirror: ClientProgram, { source, target, copy }: Flow): Promise<void> {
  const counts = (await source.read(TOPIC)).map((records) => records.length);
  await mirror.until(
    async () => {
      const ends = await target.endOffsets(copy);
      return PARTITIONS.every((index) => (ends[index] ?? 0) >= counts[index]!);
    },
    `${copy} on ${target.name} has ${counts.join(", ")} records`,
  );
}

/** Waits until the offsets of a group that has no lag are within `maxLag` of the end of the copy. */
async function untilTranslated(
  mirror: ClientProgram,
  { target, copy }: Flow,
  group: string,
  maxLag: number,
): Promise<void> {
  const ends = await target.endOffsets(copy);
  await mirror.until(async () => {
    const offsets = await target.committedOffsets(group, copy);
    return PARTITIONS.every((index) => offsets[index]! >= ends[index]! - maxLag);
  }, `the group ${group} has offsets for ${copy} on ${target.name}`);
}

/** Expects the copy to have every acknowledged record, and each partition to equal its source. */
async function expectSameRecords({ source, target, copy }: Flow): Promise<void> {
  const [originals, copies] = await Promise.all([source.read(TOPIC), target.read(copy)]);
  const values = new Set(copies.flat().map((record) => record.split("=")[1]));
  expect(source.acknowledged.filter((value) => !values.has(value))).toEqual([]);
  expect(values).not.toContain("aborted");
  expect(copies).toEqual(originals);
}

/** Expects the copy to have the source's configs, and to follow when one is changed and one removed. */
async function expectConfigsToFollow(mirror: ClientProgram, { source, target, copy }: Flow) {
  expect(await target.configOf(copy)).toMatchObject(TOPIC_CONFIG);
  await source.configure(TOPIC, { "retention.ms": "172800000" });
  await mirror.until(async () => {
    const config = await target.configOf(copy);
    return config["retention.ms"] === "172800000" && !("max.message.bytes" in config);
  }, `${copy} on ${target.name} has the new config`);
}

async function startKafka({ dataDir }: Cluster) {
  const node = await KafkaProcess.create({
    folder: join(dataDir, "kafka"),
    properties: { "offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1 },
  });
  return { bootstrap: node.bootstrap, [Symbol.asyncDispose]: () => node.kill9() };
}

/** Points an alias at a cluster, and makes the worker that writes to it start fast. */
function workerConfig(alias: string, bootstrapServers: string): Config {
  return {
    [`${alias}.bootstrap.servers`]: bootstrapServers,
    [`${alias}.offset.storage.partitions`]: 1,
    [`${alias}.status.storage.partitions`]: 1,
    // None of these may expire on a slow machine: a task would restart from an older offset, and
    // copy records twice.
    [`${alias}.offset.flush.timeout.ms`]: 60_000,
    [`${alias}.task.shutdown.graceful.timeout.ms`]: 60_000,
    [`${alias}.session.timeout.ms`]: 60_000,
    "plugin.discovery": "service_load",
  };
}

/** Gives one replica to every topic that MirrorMaker creates on the cluster `alias`. */
function singleNodeConfig(alias: string, other: string): Config {
  const keys = [
    ...["config", "offset", "status"].map((kind) => `${alias}.${kind}.storage.replication.factor`),
    `${other}->${alias}.replication.factor`,
    `${other}->${alias}.checkpoints.topic.replication.factor`,
    `${other}->${alias}.heartbeats.topic.replication.factor`,
    `${alias}->${other}.offset-syncs.topic.replication.factor`,
  ];
  return Object.fromEntries(keys.map((key) => [key, 1]));
}
