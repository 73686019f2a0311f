import { describe, expect, test } from "vitest";
import { combine } from "../../../../../src/audit/report/combine.ts";
import { summaryOf } from "../../../../../src/audit/report/summary/summary.ts";
import { type DescriptionEvent, FEED_CLIENT_ID } from "../../../../../src/timeline/run-events.ts";
import { PipelineRun } from "../support/pipeline-run.ts";
import { Script } from "../support/script.ts";

/** Returns a run with the default recovery timeout, whose input 101 has come through. */
function started(source: Partial<DescriptionEvent["source"]> = {}): PipelineRun {
  const run = new PipelineRun(undefined, source, { recoveryTimeoutMs: null });
  run.write(run.feed(0));
  run.endBaseline();
  return run;
}

/** Plays the last waits, during which the application takes two inputs and holds them. Returns those inputs. */
function holdLastBatch(run: PipelineRun): number[] {
  run.wait("catch-up");
  const batch = run.feed(0, 0);
  run.wait("end");
  return batch;
}

describe("the last lines of a feed", () => {
  test.for([
    ["stdin", "failed", { missing: 2 }],
    ["tcp:5140", "failed", { missing: 2 }],
    ["file:in", "passed", { unchecked: 2 }],
  ] as const)("of %s that the last stop does not flush: %s", async ([name, verdict, absent]) => {
    const run = started({ name, topic: null });
    holdLastBatch(run);
    expect(await run.stopAndAudit()).toMatchObject({ verdict, totals: { absent } });
  });

  test("may arrive at the last stop, and cost no recovery timeout", async () => {
    const run = started({ name: "stdin", topic: null });
    run.write(holdLastBatch(run));
    expect(run.waitedMs).toBe(6_000);
    expect(await run.stopAndAudit()).toMatchObject({ verdict: "passed", totals: { arrived: 3 } });
  });

  test("get the time for a retry if a later line has overtaken them", async () => {
    const run = started({ name: "stdin", topic: null });
    run.wait("catch-up");
    const retried = run.feed(0);
    run.write(run.feed(0));
    run.wait("end", (second) => run.write(second === 60 ? retried : []));
    expect(await run.stopAndAudit()).toMatchObject({ verdict: "passed", totals: { arrived: 3 } });
  });
});

test("a pass that allows an early commit counts the last records that are committed and have no output", async () => {
  const run = started();
  holdLastBatch(run);
  const script = new Script();
  script.send(["101", "102", "103"], { clientId: FEED_CLIENT_ID });
  script.join();
  script.fetch(0, 2);
  script.commit(2);
  const report = await run.stopAndAudit({ allow: ["committed-without-output"] }, script);
  expect(report.totals.absent).toMatchObject({ unchecked: 1, pending: 1 });
  expect(report.totals.committedUnchecked).toBe(1);
  expect(summaryOf(combine([report, report])).conclusion.headline).toBe(
    "No error found (end to end), but with 2 records committed without an output",
  );
});

test.for([
  ["accept", 1, "passed", { unchecked: 2 }],
  ["release", 4, "passed", { pending: 2 }],
  ["release", 5, "failed", { missing: 2 }],
  ["reject", 1, "failed", { missing: 2 }],
] as const)(
  "the last records, which a share consumer has chosen to %s at delivery %i: %s",
  async ([type, count, verdict, absent]) => {
    const run = started();
    holdLastBatch(run);
    const script = new Script();
    script.send(["101", "102", "103"], { clientId: FEED_CLIENT_ID });
    script.acquire(0, 0);
    script.acknowledge("accept", 0);
    script.acquire(1, 2, count);
    script.acknowledge(type, 1, 2);
    const report = await run.stopAndAudit({ allow: ["committed-without-output"] }, script);
    expect(report).toMatchObject({ verdict, totals: { absent } });
  },
);

test.for([
  ["an input that has arrived", "101", []],
  ["a job without an input's id", "a mail", ["dropped-at-limit"]],
] as const)("a share group has dropped %s at its limit", async ([, value, codes]) => {
  const script = new Script();
  script.send([value]);
  script.acquire(0, 0, 5);
  script.acknowledge("release", 0);
  const { doubts } = await started().stopAndAudit({}, script);
  expect(doubts.map(({ code }) => code)).toEqual(codes);
});

describe("a probe that later input has overtaken", () => {
  function probed(): PipelineRun {
    const run = new PipelineRun(undefined, {}, { recoveryTimeoutMs: null });
    run.feed(0);
    run.send("Fetch", { isFromStart: true });
    run.send("Fetch");
    run.write(run.feed(0));
    return run;
  }

  test("gets the time for a retry if the consumer began at offset 0", async () => {
    const run = probed();
    run.endBaseline();
    run.wait("catch-up", (second) => run.write(second === 60 ? [0] : []));
    expect(await run.audit()).toMatchObject({ verdict: "passed", totals: { arrived: 3 } });
  });

  test("costs no wait if a consumer of any topic began at a later offset", () => {
    const run = probed();
    run.send("Fetch", { topic: "enriched" });
    run.endBaseline();
    run.wait("catch-up");
    expect(run.waitedMs).toBe(0);
  });
});

describe("a driver that has finished before the first step", () => {
  const DRIVER = { name: "stdout:sent (.+)", topic: null, isFed: false, hasDriver: true };

  function playStep(run: PipelineRun, arriving: readonly number[]) {
    const name = "leader-crash";
    run.append({ kind: "step-begin", names: [name] });
    run.write(arriving);
    run.append({ kind: "step-end", name, steps: [{ id: "1", name }], outcome: "hit" });
    for (const goal of ["recovery", "catch-up", "end"] as const) run.wait(goal);
    return run.stopAndAudit();
  }

  test("leaves the run inconclusive if all its input has arrived by then", async () => {
    expect(await playStep(started(DRIVER), [])).toMatchObject({
      verdict: "inconclusive",
      doubts: [{ code: "no-input-under-faults" }],
      steps: [{ result: "skipped" }],
    });
  });

  test("is enough if it has left a backlog", async () => {
    const run = started(DRIVER);
    expect(await playStep(run, run.feed(0))).toMatchObject({
      verdict: "passed",
      steps: [{ result: "passed" }],
    });
  });

  test("is enough for a run without faults", async () => {
    const run = started(DRIVER);
    run.wait("end");
    expect(await run.stopAndAudit()).toMatchObject({ verdict: "passed" });
  });
});
