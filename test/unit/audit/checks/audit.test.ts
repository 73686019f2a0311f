import { describe, expect, test } from "vitest";
import { auditCluster } from "../../../../src/audit/report/audit.ts";
import { identifyRecords } from "../../../../src/audit/checks/evidence/identity.ts";
import { OffsetSet } from "../../../../src/audit/checks/evidence/offset-set.ts";
import { buildBatch } from "../../../../src/protocol/records/batch-builder.ts";
import { fc } from "../../../support/fast-check.ts";
import { Script } from "./support/script.ts";

describe("the report", () => {
  test("has totals, a timeline and nothing to criticize for the durable configuration", async () => {
    const script = new Script();
    script.send(["a", "b"], { sequence: 0 });
    script.fault("kill", [1]);
    script.elect(2);
    script.wait(1000);
    script.send(["c"], { sequence: 2 });
    script.fetch(1, 2);
    const report = await script.audit();
    expect(report).toMatchObject({
      ok: true,
      findings: [],
      warnings: [],
      profile: "durable",
    });
    expect(report.totals).toEqual({
      clientIds: ["app", "reader"],
      sent: 3,
      acknowledged: 3,
      stored: 3,
      delivered: 2,
    });
    const { bucketMs, acknowledged, partitionChanges, faults } = report.timeline;
    expect([bucketMs, acknowledged[0], acknowledged[10]]).toEqual([100, 2, 1]);
    expect(partitionChanges.map(({ partition, leader }) => [partition, leader])).toEqual([
      [0, 1],
      [0, 2],
    ]);
    expect(faults).toMatchObject([{ kind: "kill" }]);
    expect(JSON.parse(JSON.stringify(report))).toEqual(report);
  });

  test("keeps the timeline of a long run within 1,000 buckets", async () => {
    const script = new Script();
    script.wait(3_600_000);
    const { bucketMs, acknowledged } = (await script.audit()).timeline;
    expect([bucketMs, acknowledged.length]).toEqual([5000, 721]);
  });

  test("is inconclusive if the source is incomplete", async () => {
    const script = new Script();
    script.incomplete.push("The ledger of node 2 is unreadable.");
    expect(await script.audit()).toMatchObject({
      verdict: "inconclusive",
      ok: false,
      doubts: [{ reason: script.incomplete[0] }],
    });
  });

  test("warns if no fault met any traffic", async () => {
    const script = new Script();
    script.send(["a"], { sequence: 0 });
    script.wait(5000);
    script.fault("kill", [1]);
    expect((await script.audit()).warnings).toMatchObject([{ code: "idle-during-faults" }]);
  });

  test("does not say that no fault met any traffic if one has caused a loss", async () => {
    const script = new Script({ flushMessages: null });
    script.send(["a"], { sequence: 0 });
    script.wait(5000);
    script.fault("power-off", [1, 2, 3]);
    script.elect(1, { keep: 0 });
    const { findings, warnings } = await script.audit();
    expect(findings).toMatchObject([{ kind: "lost", fault: { kind: "power-off" } }]);
    expect(warnings.map(({ code }) => code)).toEqual(["no-fsync"]);
  });

  test("advises the console only on what a person can choose there", async () => {
    const script = new Script();
    script.send(["a"], { clientId: "holdfast-console", acks: 1 });
    expect((await script.audit()).warnings.map(({ code }) => code)).toEqual(["acks-below-all"]);
  });

  test("does not call an application idle that waits for a request which a scenario holds", async () => {
    const script = new Script();
    script.send(["a"], { sequence: 0 });
    script.wait(8000);
    script.fault("application-crash", [], { scenario: "application-crash" });
    expect((await script.audit()).warnings).toEqual([]);
  });

  test("warns of unsafe configs without failing", async () => {
    const script = new Script({
      minInsyncReplicas: 1,
      flushMessages: null,
      isUncleanElectionEnabled: true,
    });
    script.send(["a", "b"], { acks: 1 });
    script.join();
    script.fetch(0, 1);
    script.fetch(1, 1);
    const { ok, warnings } = await script.audit({ allow: ["acks-below-all"] });
    expect(ok).toBe(true);
    expect(warnings.map(({ code, clientIds }) => `${code} ${clientIds?.join()}`)).toEqual([
      "acks-below-all app",
      "min-isr-1 app",
      "unclean-election app",
      "no-idempotence app",
      "no-fsync app",
      "redelivery reader",
    ]);
    expect(warnings.at(-1)!.message).toMatch(/^1 record was delivered again/);
  });

  test("has one warning for a single replica, and none for two groups with one client id", async () => {
    const script = new Script({ minInsyncReplicas: 1 }, [1]);
    script.send(["a"], { sequence: 0 });
    for (const group of ["billing", "shipping"]) {
      script.join({ group });
      script.fetch(0, 0);
    }
    expect((await script.audit()).warnings.map(({ code }) => code)).toEqual(["single-replica"]);
  });

  test("has the same findings when the suspects need many passes", async () => {
    const script = new Script();
    const keys = (prefix: string) => Array.from({ length: 40 }, (_, index) => `${prefix}${index}`);
    script.send(keys("duplicated"), { result: "no-response", isStored: true });
    script.send(keys("duplicated"));
    script.send(keys("abandoned"), { result: "NOT_ENOUGH_REPLICAS" });
    script.send(keys("reordered"), { result: "NOT_ENOUGH_REPLICAS" });
    script.send(["overtaking"]);
    script.send(keys("reordered"));
    script.send(keys("lost"), { acks: 1 });
    script.elect(2, { keep: 121 });
    const summarize = async (suspectsPerPass: number) =>
      (await auditCluster(script.source(), {}, { suspectsPerPass })).findings.map(
        ({ kind, count, offsets }) => ({ kind, count, offsets }),
      );
    const inOnePass = await summarize(1000);
    expect(inOnePass.map(({ count }) => count)).toEqual([40, 40, 40, 40]);
    expect(await summarize(7)).toEqual(inOnePass);
  });
});

describe("a record's identity", () => {
  const record = (key: string, value: string) => ({
    key: Buffer.from(key),
    value: Buffer.from(value),
  });
  const identities = (topic: string, records: ReturnType<typeof record>[]) =>
    identifyRecords(topic, buildBatch({ records, timestampMs: 0 })).identities;

  test("differs for similar records, for another topic, and for another split of key and value", () => {
    const similar = Array.from({ length: 100_000 }, (_, index) =>
      record(`${index % 7}`, `order-${index}`),
    );
    const all = [
      ...identities("orders", [...similar, record("ab", "c"), record("a", "bc")]),
      ...identities("payments", similar),
    ];
    expect(new Set(all).size).toBe(all.length);
  });

  test("is computed without an error for any bytes", async () => {
    const batch = buildBatch({ records: [record("a", "1"), record("b", "2")], timestampMs: 0 });
    await fc.assert(
      fc.property(fc.nat(batch.length - 1), fc.nat(255), (position, byte) => {
        const corrupt = Buffer.from(batch).fill(byte, position, position + 1);
        const records = identifyRecords("orders", corrupt);
        for (const index of records.identities.keys()) records.keyAt(index);
        expect(records.identities.length).toBeLessThanOrEqual(2);
      }),
    );
  });
});

test("an OffsetSet behaves like a set of numbers", async () => {
  const range = fc
    .tuple(fc.nat(60), fc.nat(6))
    .map(([first, length]) => ({ first, last: first + length - 1 }));
  const expand = (ranges: { first: number; last: number }[]) =>
    ranges.flatMap(({ first, last }) =>
      Array.from({ length: last - first + 1 }, (_, index) => first + index),
    );
  await fc.assert(
    fc.property(fc.array(fc.tuple(range, range)), (steps) => {
      const set = new OffsetSet();
      const model = new Set<number>();
      for (const [added, query] of steps) {
        set.add(added.first, added.last);
        for (const offset of expand([added])) model.add(offset);
        if (query.first % 2 === 0) continue;
        expect(expand(set.within(query))).toEqual(
          expand([query]).filter((each) => model.has(each)),
        );
        expect(expand(set.missingFrom(query))).toEqual(
          expand([query]).filter((each) => !model.has(each)),
        );
      }
      expect(expand(set.ranges())).toEqual([...model].sort((a, b) => a - b));
    }),
  );
});
