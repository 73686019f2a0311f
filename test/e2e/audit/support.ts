import { randomUUID } from "node:crypto";
import type { Admin } from "kafkajs";
import { expect } from "vitest";
import {
  type AuditReport,
  type Cluster,
  type Config,
  type Finding,
  type FindingKind,
  type RequestAction,
  startCluster,
} from "../../../src/index.ts";
import { START_TIMEOUT_MS } from "../../support/clusters.ts";
import { kafkaClient, readTopic } from "../../support/kafkajs-log.ts";
import { retryUntilSuccess } from "../../support/until.ts";
import { CLIENT_ID, PARTITIONS, type SeenRecord, TOPIC } from "./clients.ts";

export const WAIT = { timeoutMs: START_TIMEOUT_MS };

/** Starts three nodes with the durable configuration and the application's topic. */
export function startDurableCluster(topicConfig: Config = {}): Promise<Cluster> {
  return startCluster({
    profile: "durable",
    config: {
      "auto.create.topics.enable": false,
      "offsets.topic.num.partitions": 1,
      "log.initial.task.delay.ms": 0,
      "log.retention.check.interval.ms": 200,
      "log.cleaner.backoff.ms": 200,
    },
    topics: { [TOPIC]: { partitions: PARTITIONS.length, config: topicConfig } },
    ...WAIT,
  });
}

/**
 * Starts one controller and the brokers 2 and 3, with `min.insync.replicas=1`. A fault between the
 * brokers then has no effect on the controller quorum or on leader leases.
 */
export function startLossyCluster(topicConfig: Config = {}): Promise<Cluster> {
  return startCluster({
    profile: "durable",
    nodes: [{ roles: ["controller"] }, { roles: ["broker"] }, { roles: ["broker"] }],
    // On a slow machine, neither a writeback nor an ISR shrink may prevent a loss.
    config: { "holdfast.disk.page.cache.age.ms": 3_600_000, "replica.lag.time.max.ms": 3_600_000 },
    topics: { [TOPIC]: { partitions: PARTITIONS.length, config: topicConfig } },
    ...WAIT,
  });
}

/** Starts the nodes that are down, and waits until every ISR is complete. */
export async function recover(cluster: Cluster): Promise<void> {
  await cluster.heal();
  await cluster.start(WAIT);
  await cluster.waitUntilHealthy(WAIT);
}

/** Applies a fault to the next three requests of an API for the application's topic. */
export async function failRequests(cluster: Cluster, api: string, action: RequestAction) {
  const fault = await cluster.injectRequestFault({ api, topic: TOPIC, times: 3, ...action });
  await fault.waitForHit({ count: 3, ...WAIT });
}

/**
 * Injects faults that the durable configuration survives: lost acknowledgements, retriable errors, a
 * leader crash, and a power loss of all nodes. `traffic` runs after each.
 */
export async function injectHarmlessFaults(cluster: Cluster, traffic: () => Promise<void>) {
  await failRequests(cluster, "Produce", { action: "drop-response" });
  await failRequests(cluster, "Produce", { action: "error", error: "NOT_LEADER_OR_FOLLOWER" });
  await traffic();
  await (await cluster.leaderOf(TOPIC, 0, WAIT)).kill();
  await traffic();
  await cluster.powerOff();
  await recover(cluster);
  await traffic();
}

/** Makes the leader of partition 0 crash with acknowledged records that its follower lacks. */
export async function loseUnreplicatedTail(cluster: Cluster, traffic: () => Promise<void>) {
  const leader = await cluster.leaderOf(TOPIC, 0, WAIT);
  await cluster.partitionNetwork([2], [3]);
  // A slow client may first report acknowledgements from before the network partition.
  await traffic();
  await traffic();
  await leader.kill();
  await cluster.heal();
}

/** Runs `use` with a new admin client, again and again until it succeeds. */
export function withAdmin<T>(cluster: Cluster, use: (admin: Admin) => Promise<T>): Promise<T> {
  return retryUntilSuccess(async () => {
    const admin = kafkaClient(...cluster.brokers).admin();
    await admin.connect();
    return use(admin).finally(() => admin.disconnect());
  });
}

/** Reads the application's topic, up to at least the last record that any producer has sent. */
export async function readLog(cluster: Cluster): Promise<SeenRecord[]> {
  const kafka = kafkaClient(...cluster.brokers);
  // Records acknowledged under acks=1 may be above the high watermark until a later acks=all write.
  const producer = kafka.producer({ idempotent: true });
  await producer.connect();
  for (const partition of PARTITIONS) {
    const value = randomUUID();
    await producer.send({ topic: TOPIC, messages: [{ partition, key: value, value }] });
  }
  await producer.disconnect();
  return readTopic(kafka, TOPIC);
}

/** Returns a record's position as "PARTITION@OFFSET". */
export function positionOf({ partition, offset }: Omit<SeenRecord, "value">): string {
  return `${partition}@${offset}`;
}

/** Returns the position of each record in the findings of one kind. */
export function recordsOf(findings: readonly Finding[], kind: FindingKind) {
  return findings
    .filter((finding) => finding.kind === kind)
    .flatMap(({ partition, offsets }) =>
      offsets.flatMap(({ first, last }) =>
        Array.from({ length: last - first + 1 }, (_, index) => ({
          partition: partition!,
          offset: first + index,
        })),
      ),
    );
}

/** Returns the acknowledged records that the log does not hold at the acknowledged position. */
export function removedRecords(acks: readonly SeenRecord[], log: readonly SeenRecord[]) {
  const values = valuesByPosition(log);
  return acks.filter((ack) => values.get(positionOf(ack)) !== ack.value);
}

/**
 * Returns the acknowledged records whose unique value is not in the log. A record is not lost if only its
 * acknowledged retry is gone, and an earlier attempt has stored it at another offset.
 */
export function lostRecords(acks: readonly SeenRecord[], log: readonly SeenRecord[]): SeenRecord[] {
  const values = new Set(log.map(({ value }) => value));
  return acks.filter((ack) => !values.has(ack.value));
}

/** Returns each value of the log once for every copy after the first, sorted. */
export function duplicateValues(log: readonly SeenRecord[]): string[] {
  const values = log.map(({ value }) => value).sort();
  return values.filter((value, index) => value === values[index - 1]);
}

/** Expects that the audit's duplicates are exactly those of a log whose payloads were all unique. */
export function expectSameDuplicates(findings: readonly Finding[], log: readonly SeenRecord[]) {
  const values = valuesByPosition(log);
  const reported = recordsOf(findings, "duplicated").map(
    (each) => values.get(positionOf(each)) ?? "",
  );
  expect(reported.sort()).toEqual(duplicateValues(log));
}

/**
 * Expects that the audit reports every record that the producer knows to be lost in one crash, and
 * otherwise only the acknowledgements that were in flight at that crash. Returns their number.
 */
export function expectSameLosses(
  findings: readonly Finding[],
  lost: readonly SeenRecord[],
): number {
  const reported = recordsOf(findings, "lost");
  const surplus = PARTITIONS.map((partition) => {
    const offsetsOf = (records: Readonly<typeof reported>) =>
      records
        .filter((each) => each.partition === partition)
        .map(({ offset }) => offset)
        .sort((a, b) => a - b);
    const known = offsetsOf(lost);
    const found = offsetsOf(reported);
    // An acknowledgement that never arrived directly follows the last one that did.
    const inFlight = found.slice(known.length).map((_, index) => known.at(-1)! + 1 + index);
    expect(found, `the lost offsets of partition ${partition}`).toEqual([...known, ...inFlight]);
    return inFlight.length;
  });
  const count = findings.reduce((sum, each) => sum + (each.kind === "lost" ? each.count : 0), 0);
  expect(count).toBe(reported.length);
  return surplus.reduce((sum, each) => sum + each);
}

/** Expects a complete audit without findings, which has seen the application and the faults. */
export function expectNoFindings(report: AuditReport): void {
  expect(report.findings).toEqual([]);
  expect(report).toMatchObject({ ok: true, doubts: [] });
  expect(report.totals.clientIds).toContain(CLIENT_ID);
  expect(report.totals.acknowledged).toBeGreaterThan(0);
  expect(report.timeline.faults).not.toEqual([]);
}

function valuesByPosition(log: readonly SeenRecord[]): Map<string, string> {
  return new Map(log.map((record) => [positionOf(record), record.value]));
}
