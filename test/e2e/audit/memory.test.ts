import { readdirSync, readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { expect, test } from "vitest";
import type { Connection } from "../../../src/client/connection.ts";
import { connectTo } from "../../support/connect.ts";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { buildBatch } from "../../../src/protocol/records/batch-builder.ts";
import {
  batchNextOffset,
  batchSizeBytes,
  completeBatchesBytes,
} from "../../../src/protocol/records/batch.ts";
import { portOf } from "../../support/clusters.ts";
import { TOPIC } from "./clients.ts";
import { WAIT } from "./support.ts";

const RECORDS = Number(process.env["HOLDFAST_AUDIT_RECORDS"] ?? 10_000_000);
const BATCH_RECORDS = 500;
const VALUE_BYTES = 100;
/** At full volume, the audit needs several passes for the histories of this many duplicates. */
const RETRY_PROBABILITY = 0.02;
const MAX_RSS_MIB = 512;
const SAMPLE_INTERVAL_MS = 10;

test(`an audit of ${RECORDS} records, 2% of them duplicated, stays under ${MAX_RSS_MIB} MiB`, async () => {
  await using cluster = await startCluster({
    profile: "durable",
    nodes: 1,
    topics: { [TOPIC]: {} },
    ...WAIT,
  });
  await cluster.injectRequestFault({
    api: "Produce",
    action: "error-after-effect",
    error: "REQUEST_TIMED_OUT",
    probability: RETRY_PROBABILITY,
  });
  // A stock client would take several times as long as the broker and the audit together.
  const client = await connectTo(portOf(cluster.node(1)));
  let stored = 0;
  for (let first = 0; first < RECORDS; first += BATCH_RECORDS) {
    stored = (await produce(client, first)) + BATCH_RECORDS;
  }
  for (let offset = 0; offset < stored;) offset = await fetchFrom(client, offset);
  client.close();

  const auditing = cluster.audit(WAIT);
  const peakMib = await peakRssMibDuring(cluster, auditing);
  console.log(`The audit of ${stored} records took at most ${Math.ceil(peakMib)} MiB`);
  expect(await auditing).toMatchObject({
    ok: true,
    findings: [{ kind: "duplicated", count: stored - RECORDS }],
    totals: { stored, delivered: stored },
  });
  expect(peakMib).toBeGreaterThan(0);
  expect(peakMib).toBeLessThan(MAX_RSS_MIB);
});

/** Sends a batch of unique records until it is acknowledged, and returns its base offset. */
async function produce(client: Connection, first: number): Promise<number> {
  const records = buildBatch({
    timestampMs: Date.now(),
    records: Array.from({ length: BATCH_RECORDS }, (_, index) => ({
      key: null,
      value: Buffer.from(String(first + index).padEnd(VALUE_BYTES)),
    })),
  });
  const topicData = [{ name: TOPIC, partitionData: [{ index: 0, records }] }];
  for (;;) {
    const request = { acks: -1, timeoutMs: WAIT.timeoutMs, topicData };
    const { responses } = await client.request(APIS.produce, 9, request);
    const { errorCode, baseOffset } = responses[0]!.partitionResponses[0]!;
    if (errorCode === 0) return baseOffset;
  }
}

/** Fetches once, and returns the next offset to fetch. */
async function fetchFrom(client: Connection, fetchOffset: number): Promise<number> {
  const partitions = [{ partition: 0, fetchOffset, partitionMaxBytes: 1024 * 1024 }];
  const { responses } = await client.request(APIS.fetch, 11, {
    maxWaitMs: WAIT.timeoutMs,
    minBytes: 1,
    topics: [{ topic: TOPIC, partitions }],
    forgottenTopicsData: [],
  });
  const records = responses[0]!.partitions[0]!.records!;
  let nextOffset = fetchOffset;
  for (let at = 0; at < completeBatchesBytes(records); at += batchSizeBytes(records, at)) {
    nextOffset = batchNextOffset(records, at);
  }
  return nextOffset;
}

/** Samples the peak resident memory of the audit process until the audit ends. Linux only. */
async function peakRssMibDuring(cluster: Cluster, auditing: Promise<unknown>): Promise<number> {
  const supervisorPid = statusOf(cluster.node(1).pid, "PPid");
  const isAudit = (pid: number) =>
    statusOf(pid, "PPid") === supervisorPid && readProc(pid, "cmdline").includes("audit.js");
  const ended = Promise.allSettled([auditing]).then(() => true);
  let auditPid: number | undefined;
  let peakKib = 0;
  while (!(await Promise.race([ended, pause(SAMPLE_INTERVAL_MS, false)]))) {
    auditPid ??= readdirSync("/proc").map(Number).filter(Number.isInteger).find(isAudit);
    if (auditPid !== undefined) peakKib = Math.max(peakKib, statusOf(auditPid, "VmHWM"));
  }
  return peakKib / 1024;
}

/** Returns a number from a process's status file, or 0 if the process has exited. */
function statusOf(pid: number, field: string): number {
  return Number(new RegExp(`^${field}:\\s+(\\d+)`, "m").exec(readProc(pid, "status"))?.[1] ?? 0);
}

function readProc(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, "utf8");
  } catch {
    return "";
  }
}
