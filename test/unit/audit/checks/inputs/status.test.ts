import { describe, expect, test } from "vitest";
import { finderOf } from "../../../../../src/audit/checks/evidence/arrivals.ts";
import { IdMatcher } from "../../../../../src/audit/checks/evidence/id-matcher.ts";
import { statusOf } from "../../../../../src/audit/checks/inputs/status.ts";
import { conclusionOf } from "../../../../../src/audit/report/summary/verdict.ts";
import { PipelineRun } from "../support/pipeline-run.ts";
import { Script } from "../support/script.ts";
import type { RunChanges } from "../support/scripted-run.ts";

const SINKS = ["file:rows", "file:events"];

/** Returns a run whose input 0 was a probe, and whose input 1 has come through. */
function started(changes: RunChanges = {}): PipelineRun {
  const run = new PipelineRun(SINKS, {}, changes);
  run.feed(0, 0);
  for (const sink of SINKS) run.write([1], { sink });
  run.endBaseline();
  return run;
}

function statusesOf({ deliveries }: PipelineRun, input: number, isExactlyOnce = false): string[] {
  return deliveries.sinks
    .map((sink) => statusOf(deliveries, input, sink, isExactlyOnce))
    .map(({ status, reason }) => `${status} ${reason}`);
}

describe("statusOf", () => {
  test.for([
    [undefined, false, "required accepted"],
    ["committed", true, "required accepted"],
    ["truncated", false, "optional invalid-or-unusual"],
    ["large", false, "optional invalid-or-unusual"],
    ["aborted", false, "optional aborted"],
    ["aborted", true, "forbidden aborted"],
  ] as const)("the variant %s, with exactly-once %s, is %s", ([variant, isExactlyOnce, status]) => {
    const run = started();
    expect(statusesOf(run, run.feedVariant(variant, 0), isExactlyOnce)).toEqual([status, status]);
  });

  test("a probe is optional", () => {
    expect(statusesOf(started(), 0)).toEqual(["optional probe", "optional probe"]);
  });

  test("removed input is optional, unless the group had committed it or a sink has had it", () => {
    const run = started();
    for (const offset of [2, 3])
      run.append({ kind: "input", id: `10${offset}`, partition: 0, offset });
    run.write([3], { sink: "file:rows" });
    const offsets = [{ topic: "orders", partition: 0, offset: 3 }];
    run.append({
      kind: "group-lag",
      group: "billing",
      startMs: 0,
      pending: 1,
      committed: 3,
      offsets,
    });
    run.append({ kind: "inputs-removed" });
    run.append({ kind: "input", id: "104", partition: 0, offset: 0 });
    expect([2, 3, 4].map((input) => statusesOf(run, input))).toEqual([
      ["required accepted", "required accepted"],
      ["required accepted", "optional removed"],
      ["required accepted", "required accepted"],
    ]);
  });

  test("a removal does not excuse an input that an application without commits has gone past", () => {
    const run = started({});
    const [lost, last] = run.feed(0, 0, 0);
    for (const { name: sink } of run.deliveries.expectedSinks) run.write([last!], { sink });
    run.append({ kind: "inputs-removed" });
    expect(new Set(statusesOf(run, lost!))).toEqual(new Set(["required accepted"]));
  });
});

describe("an input that was not accepted", () => {
  function failedWith(sinks: readonly string[]): PipelineRun {
    const run = started();
    for (const sink of SINKS) run.write([0], { sink });
    run.append({
      kind: "input",
      id: "103",
      partition: -1,
      failure: { timeMs: 0, error: "HTTP 500" },
    });
    expect(run.deliveries.firstPending).toBe(3);
    for (const sink of sinks) run.write([2], { sink });
    return run;
  }

  test.for([[[]], [SINKS]])("may be in the sinks %j", async ([sinks = []]) => {
    expect(await failedWith(sinks).audit()).toMatchObject({
      verdict: "passed",
      totals: { accepted: 3, arrived: 3 },
    });
  });

  test("has no partition on which later waits expect new input", () => {
    const run = failedWith(SINKS);
    run.wait("recovery", () => {
      const inputs = run.feed(0);
      for (const sink of SINKS) run.write(inputs, { sink });
    });
    expect(run.waitedMs).toBeLessThan(5_000);
  });

  test("is required in all sinks if one has it", async () => {
    const run = failedWith(["file:rows"]);
    expect(run.deliveries.firstPending).toBe(2);
    const script = new Script();
    script.send(["103"], { result: "NOT_ENOUGH_REPLICAS" });
    script.send(["104"]);
    const report = await run.audit({}, script);
    expect(report.findings).toMatchObject([
      { kind: "missing", severity: "error", causeCode: "dual-write", sampleIds: ["103"] },
    ]);
    expect(report.findings[0]!.message).toContain(
      "1 unaccepted record reached a sink, but never arrived in file:events",
    );
    expect(conclusionOf(report).headline).toBe("1 unaccepted record missing");
  });
});

describe("the ids of a record", () => {
  const A = "50000000000001";
  const B = "50000000000002";

  test.for<[string, (string | null)[], number[]]>([
    ["leave out the key's if the value has another", [A, B], [1]],
    ["leave out a header's if the value has another", [null, B, A], [1]],
    ["are the key's and the header's if the value has none", [A, "{}", B], [0, 1]],
    ["are all of the value's", [A, `${A} ${B}`], [0, 1]],
  ])("%s, in a sink as in the ledger", ([, record, inputs]) => {
    const matcher = IdMatcher.of([A, B]);
    const { deliveries } = new PipelineRun(["topic:out"]);
    expect(matcher.inSink({ topic: "out" }).find(record)).toEqual(inputs);
    expect(finderOf(deliveries, matcher, "out").find(record)).toEqual(inputs);
  });

  test("do not make the same value under another input's key a different output", () => {
    const outputOf = (key: string) => IdMatcher.of([A, B]).withoutIdFields([Buffer.from(key), B]);
    expect(outputOf(A)).toEqual(outputOf(B));
    expect(outputOf(`${B}-debit`)).not.toEqual(outputOf(`${B}-credit`));
  });

  test("leave out a quantity that equals a reported id, also in a topic on the way", () => {
    const sinks = [{ name: "topic:out", topic: "out", isAlternative: false, idAt: "/id" }];
    const run = new PipelineRun(["topic:out"], { isFed: false, topic: null }, { sinks });
    run.feed(0, 0);
    const finder = finderOf(run.deliveries, IdMatcher.of(run.deliveries.ids), "between");
    expect(finder.find([null, '{"id":102,"quantity":101}'])).toEqual([1]);
  });

  test("keep the key's if the value has only a short number, which may be a quantity", () => {
    expect(IdMatcher.of(["7", "25"]).inRecords.find(["7", '{"amount":25}'])).toContain(0);
  });
});

test.for([
  [undefined, "failed"],
  ["varies", "passed"],
] as const)(
  "with outputsPerInput %s, fewer outputs than in the baseline have %s",
  async ([outputsPerInput, verdict]) => {
    const sinks = [{ name: "file:out", topic: null, isAlternative: false, outputsPerInput }];
    const run = new PipelineRun(["file:out"], {}, { sinks });
    run.write(run.feed(0, 0), { contents: [0, 1] });
    run.endBaseline();
    run.write(run.feed(0));
    expect((await run.audit()).verdict).toBe(verdict);
  },
);
