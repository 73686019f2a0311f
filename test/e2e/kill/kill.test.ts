import { describe, expect, test } from "vitest";
import { startBroker } from "../../support/clusters.ts";
import { expectCorruptionDetected, expectValidFiles } from "./files.ts";
import { BUSY, killRounds, type KillPlan, type KillReport, NO_ROLLING } from "./rounds.ts";
import { roundsOf } from "./share.ts";

const EACH = { ackedPerRound: 600, recordsPerSecond: 3000 };
const MANY: KillPlan = { rounds: roundsOf(100), ...EACH, crash: "kill", isCleaned: true };
const FULL: KillPlan = { rounds: roundsOf(50), ...EACH, crash: "powerOff", isCleaned: true };
const SHORT: KillPlan = { rounds: 3, ...EACH, crash: "powerOff", isCleaned: false };

function printReport(name: string, report: KillReport): void {
  const worst = (values: readonly number[]) => Math.max(...values).toFixed(1);
  const { plain, keyed, deletions } = report;
  const lost = plain.lost.length + keyed.lost.length;
  const duplicated = plain.duplicated.length + keyed.duplicated.length;
  console.log(
    `${name}: ${report.rounds} rounds (and ${report.lateRounds} with a late kill), ${report.sent} sent, ` +
      `${plain.acked} + ${keyed.acked} acked, ${lost} lost, ${duplicated} duplicated, ` +
      `${keyed.revived.length} revived; ${deletions.completed} DeleteRecords completed, retention observed ` +
      `${deletions.byRetention} times, ${keyed.found} records left in the compacted topic; ` +
      `ack to kill at most ${worst(report.ackToKillMs)} ms, restart at most ${worst(report.restartMs)} ms`,
  );
}

function expectNothingLost(report: KillReport, plan: KillPlan): void {
  const { plain, keyed, deletions } = report;
  for (const topic of [plain, keyed]) {
    expect({ ...topic, found: 0, acked: 0 }).toEqual({
      found: 0,
      acked: 0,
      lost: [],
      duplicated: [],
      revived: [],
    });
  }
  expect(report.failed).toBe(0);
  expect(plain.acked + keyed.acked).toBe(report.sent);
  expect(plain.acked).toBeGreaterThanOrEqual(report.rounds * plan.ackedPerRound);
  expect(report.crashedProducers).toBe(0);
  // Nothing that retention or DeleteRecords removed may have reappeared.
  expect(deletions.undone).toEqual([]);
  expect(deletions.unauthorized).toBe(0);
}

describe("kill -9 under idempotent acks=all librdkafka producers, while segments are rolled and deleted", () => {
  test("loses and duplicates nothing without any fsync, and leaves files that pass kafka-dump-log", async () => {
    await using cluster = await startBroker(BUSY);
    const report = await killRounds(cluster.node(1), MANY);
    printReport("kill -9, OS page cache", report);
    expectNothingLost(report, MANY);
    await expectValidFiles(cluster.node(1).dataDir);
    // Negative control: kafka-dump-log detects a single flipped bit.
    await expectCorruptionDetected(cluster.node(1).dataDir);
  });

  test("loses no acked record in a power loss with flush.messages=1", async () => {
    await using cluster = await startBroker({
      ...BUSY,
      "holdfast.disk.page.cache": "file",
      "log.flush.interval.messages": 1,
    });
    const report = await killRounds(cluster.node(1), FULL);
    printReport("power loss, flush.messages=1", report);
    expectNothingLost(report, FULL);
  });

  test("detects lost records in a power loss without flushing (negative control)", async () => {
    await using cluster = await startBroker({
      ...BUSY,
      "holdfast.disk.page.cache": "file",
      ...NO_ROLLING,
    });
    const report = await killRounds(cluster.node(1), SHORT);
    printReport("power loss, no flush", report);
    expect(report.plain.lost.length).toBeGreaterThan(0);
  });
});
