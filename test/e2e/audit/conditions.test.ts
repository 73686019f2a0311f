import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { AuditReport, Cluster } from "../../../src/index.ts";
import {
  IDEMPOTENT,
  kafkajsProducer,
  librdkafkaConsumer,
  librdkafkaProducer,
  TOPIC,
  waitForProgress,
} from "./clients.ts";
import {
  expectNoFindings,
  expectSameLosses,
  injectHarmlessFaults,
  loseUnreplicatedTail,
  lostRecords,
  readLog,
  recover,
  startDurableCluster,
  startLossyCluster,
  WAIT,
} from "./support.ts";

test.concurrent("an audit during traffic and faults has no finding", async () => {
  await using cluster = await startDurableCluster();
  await using producer = librdkafkaProducer(cluster, IDEMPOTENT);
  await using consumer = librdkafkaConsumer(cluster, "billing");
  const traffic = () => waitForProgress([producer, consumer]);
  await traffic();

  // Each audit overlaps the next fault.
  const audits: Promise<AuditReport>[] = [];
  await injectHarmlessFaults(cluster, async () => {
    await traffic();
    audits.push(cluster.audit(WAIT));
  });
  const reports = await Promise.all(audits);
  for (const { findings, doubts } of reports) {
    expect(findings).toEqual([]);
    // The audit may begin between a failed write and its retry.
    for (const { reason } of doubts) expect(reason).toContain("had not been sent again");
  }

  await traffic();
  await producer.finish();
  const last = await cluster.audit(WAIT);
  expectNoFindings(last);
  expect(last.totals.stored).toBe(producer.records().length);
  for (const { totals } of reports) expect(totals.stored).toBeLessThan(last.totals.stored);
});

test.concurrent("an audit needs a leader for each partition, but not all nodes", async () => {
  await using cluster = await startLossyCluster();
  await using producer = kafkajsProducer(cluster, { acks: 1, idempotent: false });
  const traffic = () => waitForProgress([producer], 40);
  await traffic();
  await loseUnreplicatedTail(cluster, traffic);
  await traffic();
  await producer.finish();
  const lost = lostRecords(producer.records(), await readLog(cluster));
  expect(lost).not.toEqual([]);
  const expectCompleteAudit = async () => {
    const { findings, doubts } = await cluster.audit(WAIT);
    expect(doubts).toEqual([]);
    expectSameLosses(findings, lost);
  };

  // The ledger of the lost acknowledgements belongs to the node that is down.
  expect(cluster.nodes.map(({ state }) => state)).toContain("killed");
  await expectCompleteAudit();

  await cluster.powerOff();
  expectIncomplete(await cluster.audit({ timeoutMs: 100 }), `${TOPIC}-0 was not audited`);

  await recover(cluster);
  await expectCompleteAudit();
});

test.concurrent("a truncated, corrupt or missing ledger makes the audit inconclusive, and causes no finding", async () => {
  await using cluster = await startDurableCluster();
  await using producer = librdkafkaProducer(cluster, IDEMPOTENT);
  await using consumer = librdkafkaConsumer(cluster, "billing");
  await waitForProgress([producer, consumer]);
  await injectHarmlessFaults(cluster, () => waitForProgress([producer, consumer]));
  await Promise.all([producer.finish(), consumer.finish()]);

  // The first ledgers have the failed requests, and the last ones have commits that follow fetches.
  const files = eventFilesOf(cluster);
  expect(files.length).toBeGreaterThan(2);
  for (const [index, path] of files.entries()) {
    const original = readFileSync(path);
    const middle = original.length >> 1;
    const faults = [
      () => writeFileSync(path, original.subarray(0, middle)),
      () => writeFileSync(path, original.with(middle, original[middle]! ^ 1)),
      () => rmSync(path),
    ];
    faults[index % faults.length]!();
    expectIncomplete(await cluster.audit(WAIT), path);
    writeFileSync(path, original);
  }
  expectNoFindings(await cluster.audit(WAIT));
});

function expectIncomplete(report: AuditReport, reason: string): void {
  expect(report.doubts.map((doubt) => doubt.reason)).toContainEqual(
    expect.stringContaining(reason),
  );
  expect(report).toMatchObject({ ok: false, findings: [] });
}

/** Returns the path of each broker process's file of events, unless it is empty. */
function eventFilesOf({ dataDir }: Cluster): string[] {
  return readdirSync(dataDir, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".events"))
    .map((name) => join(dataDir, name))
    .filter((path) => statSync(path).size > 0);
}
