import { expect, test } from "vitest";
import { runChecks } from "../../../../../src/audit/checks/audit.ts";
import { Evidence } from "../../../../../src/audit/checks/evidence/evidence.ts";
import { fixOf } from "../../../../../src/audit/checks/findings/principles.ts";
import { auditCluster } from "../../../../../src/audit/report/audit.ts";
import { buildBatch } from "../../../../../src/protocol/records/batch-builder.ts";
import { filterTopics } from "../../../../../src/timeline/topic-filter.ts";
import { PipelineRun } from "../support/pipeline-run.ts";
import { Script } from "../support/script.ts";

/** Returns a ledger with two records in `orders`, and a share consumer of these topics whose deliveries it lacks. */
function withShareConsumer(...topics: string[]): Script {
  const script = new Script();
  script.send(["a", "b"]);
  const origin = { timeMs: script.nowMs, nodeId: 1, connectionId: "1", clientId: "worker" };
  script.events.push({ kind: "share-consumer", group: "workers", topics, ...origin });
  return script;
}

test("an audit that lacks a share consumer's deliveries is inconclusive, and names its group", async () => {
  const report = await withShareConsumer("orders").audit();
  expect([report.verdict, report.doubts.map(({ code }) => code)]).toEqual([
    "inconclusive",
    ["share-consumer"],
  ]);
  expect(report.doubts[0]?.reason).toContain('group "workers"');
});

test.each([
  ["orders", "inconclusive"],
  ["jobs", "passed"],
])("with a share consumer of %s, an audit of only orders is %s", async (topic, verdict) => {
  const source = filterTopics(withShareConsumer(topic).source(), ["orders"]);
  expect((await runChecks(source, { topics: ["orders"] })).verdict).toBe(verdict);
});

test("a record that the brokers have lost still fails the audit", async () => {
  const script = withShareConsumer("orders");
  script.send(["c"], { acks: 1 });
  script.elect(2, { keep: 2 });
  expect((await script.audit()).verdict).toBe("failed");
});

test.each([
  ["has arrived", true],
  ["is absent", false],
])(
  "a run that lacks a share consumer's deliveries is inconclusive if an input %s",
  async (_name, hasArrived) => {
    const run = new PipelineRun();
    run.write(run.feed(0));
    run.endBaseline();
    const inputs = run.feed(0);
    if (hasArrived) run.write(inputs);
    const { verdict, doubts } = await run.audit({}, withShareConsumer("orders"));
    expect([verdict, doubts.map(({ code }) => code)]).toEqual(["inconclusive", ["share-consumer"]]);
  },
);

/** Returns a ledger in which a worker has released the first of two records at each of its five deliveries. */
function withExhaustedRecord(rules: Parameters<Script["acquire"]>[3] = {}): Script {
  const script = new Script();
  script.send(["a", "b"]);
  script.acquire(1, 1, 1, rules);
  script.acknowledge("accept", 1);
  for (const count of [1, 2, 3, 4, 5]) {
    script.acquire(0, 0, count, rules);
    script.acknowledge("release", 0);
  }
  return script;
}

test("a worker that accepts or rejects each record passes", async () => {
  const script = new Script();
  script.send(["a", "b"]);
  script.acquire(0, 1);
  script.acknowledge("release", 0, 1);
  script.acquire(0, 1, 5);
  script.acknowledge("accept", 0);
  script.acknowledge("reject", 1);
  expect(await script.audit()).toMatchObject({ verdict: "passed", findings: [] });
});

test("without a sink, a record that is dropped at the limit is a risk", async () => {
  const script = withExhaustedRecord();
  const { verdict, doubts } = await script.audit();
  expect([verdict, doubts.map(({ code }) => code)]).toEqual(["inconclusive", ["dropped-at-limit"]]);
  expect(doubts[0]?.reason).toContain("1 record of orders");
  expect((await script.audit({ allow: ["dropped-at-limit:orders"] })).verdict).toBe("passed");
});

test.each([
  ["has a copy", Buffer.from("value of a"), "passed"],
  ["has only headers", null, "inconclusive"],
])("with a dead letter that %s, the audit is %s", async (_name, value, verdict) => {
  const source = withExhaustedRecord({ deadLetterTopic: "dlq.orders" }).source();
  const fields = { group: "workers", topic: "orders", partition: "0", offset: "0" };
  const headers = Object.entries(fields).map(([name, text]) => ({
    key: `__dlq.errors.${name}`,
    value: Buffer.from(text),
  }));
  const batch = buildBatch({ records: [{ key: null, value, headers }], timestampMs: 0 });
  const letters = {
    ...source.finalLogs[0]!,
    topic: "dlq.orders",
    topicId: "letters",
    endOffset: 1,
    batches: () => [{ batch, transaction: null }],
  };
  const report = await auditCluster({ ...source, finalLogs: [...source.finalLogs, letters] }, {});
  expect(report.verdict).toBe(verdict);
});

test("a group that jumps to the end is advised a config of the group", async () => {
  const script = new Script();
  script.send(["a", "b", "c"]);
  script.acquire(0, 0, 1, { autoOffsetReset: "latest" });
  script.acknowledge("accept", 0);
  script.acquire(2, 2, 1, { autoOffsetReset: "latest" });
  script.acknowledge("accept", 2);
  const [finding] = (await script.audit()).findings;
  expect(finding).toMatchObject({ kind: "skipped", severity: "error", causeCode: "reset-to-end" });
  expect(finding?.fix.text).toContain("Set share.auto.offset.reset=earliest on the group.");
});

test.each([
  ["an outage", { event: "error", error: "503" }, ["retry-in-place"]],
  ["an invalid neighbour", { event: "irregular-input" }, ["reject-invalid"]],
  ["an error about its content", { event: "error", error: "22001" }, []],
  ["a conflict with its first attempt", { event: "error", error: "23505" }, ["repeatable-work"]],
] as const)(
  "a record that is given up after %s is retried only if that can succeed",
  (_name, event, changes) => {
    const evidence = new Evidence(new Script().source());
    for (const ending of ["rejected", "exhausted"] as const) {
      const fix = fixOf(evidence, { ...event, lastSeen: "fetched", ending });
      expect(fix.changes).toEqual([...changes, "dead-letters"]);
    }
  },
);
