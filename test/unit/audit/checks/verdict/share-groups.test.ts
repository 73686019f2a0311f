import { expect, test } from "vitest";
import { runChecks } from "../../../../../src/audit/checks/audit.ts";
import { filterTopics } from "../../../../../src/timeline/topic-filter.ts";
import { PipelineRun } from "../support/pipeline-run.ts";
import { Script } from "../support/script.ts";

/** Returns a ledger with two records in `orders`, and a share consumer of these topics. */
function withShareConsumer(...topics: string[]): Script {
  const script = new Script();
  script.send(["a", "b"]);
  const origin = { timeMs: script.nowMs, nodeId: 1, connectionId: "1", clientId: "worker" };
  script.events.push({ kind: "share-consumer", group: "workers", topics, ...origin });
  return script;
}

test("an audit that sees a share consumer is inconclusive, and names its group", async () => {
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
])("a run with a share consumer is inconclusive if an input %s", async (_name, hasArrived) => {
  const run = new PipelineRun();
  run.write(run.feed(0));
  run.endBaseline();
  const inputs = run.feed(0);
  if (hasArrived) run.write(inputs);
  const { verdict, doubts } = await run.audit({}, withShareConsumer("orders"));
  expect([verdict, doubts.map(({ code }) => code)]).toEqual(["inconclusive", ["share-consumer"]]);
});
