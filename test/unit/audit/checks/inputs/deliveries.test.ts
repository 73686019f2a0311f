import { describe, expect, test } from "vitest";
import type { AuditReport } from "../../../../../src/audit/report/model/types.ts";
import { formatSummary } from "../../../../../src/audit/report/summary/summary.ts";
import { FEED_CLIENT_ID, type RunEvent } from "../../../../../src/timeline/run-events.ts";
import { delivered, IDS } from "../support/delivered.ts";
import { PipelineRun } from "../support/pipeline-run.ts";
import { Script } from "../support/script.ts";

const EXACTLY_ONCE = { guarantee: ["exactly-once"] } as const;
const ORDERED = { guarantee: ["ordered"] } as const;
const FED = { clientId: FEED_CLIENT_ID };

/** Returns the verdict, and a line for each finding. */
function resultOf({ verdict, findings }: AuditReport): string[] {
  return [verdict, ...findings.map(({ kind, sampleIds = [] }) => [kind, ...sampleIds].join(" "))];
}

/** Returns a run whose baseline has brought the ids 101 and 102 to each expected sink, with these contents. */
function afterBaseline(sinks?: string[], contents = [0]): PipelineRun {
  const run = new PipelineRun(sinks);
  const inputs = run.feed(0, 0);
  for (const { name, isAlternative } of run.deliveries.sinks)
    if (!isAlternative) run.write(inputs, { sink: name, contents });
  run.endBaseline();
  return run;
}

describe("probes", () => {
  const pendingOf = ({ deliveries }: PipelineRun) =>
    deliveries.ids.flatMap((_, input) => (deliveries.isPending(input) ? input : []));

  test("end on each partition when its consumer has a position there", () => {
    const run = new PipelineRun();
    run.feed(0, 1, 0, 1);
    run.send("Fetch", { partition: 0 });
    run.write([2]);
    run.feed(0, 1);
    expect([pendingOf(run), run.deliveries.isFlowing]).toEqual([[4], false]);
    run.send("Fetch", { partition: 1 });
    run.write(run.feed(1, 1).slice(1));
    expect([pendingOf(run), run.deliveries.isFlowing]).toEqual([[4, 6], true]);
  });

  test("are not missing or skipped, but the next input is missing", async () => {
    const script = new Script();
    script.send(["101", "102"], FED);
    script.join();
    script.lookUpLatest();
    script.send(["103", "104", "105"], FED);
    script.fetch(2, 4);
    script.commit(5);
    const run = new PipelineRun();
    run.feed(0, 0, 0, 0);
    run.write([2]);
    run.endBaseline();
    const report = await run.audit({ failOn: ["skipped"] }, script);
    expect(resultOf(report)).toEqual(["failed", "missing 104"]);
    expect(report.totals).toMatchObject({
      accepted: 5,
      arrived: 2,
      absent: { beforeStart: 2, missing: 1 },
    });
  });

  test("end with the baseline on a partition that is never read", () => {
    const run = new PipelineRun();
    run.write(run.feed(0, 1).slice(0, 1));
    run.endBaseline();
    run.feed(1);
    expect(pendingOf(run)).toEqual([2]);
  });

  test("do not excuse what a fault at the start has destroyed", () => {
    const run = new PipelineRun();
    run.feed(0);
    run.send("Fetch");
    run.feed(0);
    run.append({ kind: "step-begin", names: ["lost-ack"] });
    run.write(run.feed(0));
    expect(pendingOf(run)).toEqual([1]);
  });

  test("are never ids that the application reports", () => {
    const run = new PipelineRun(undefined, { isFed: false, topic: null });
    run.write(run.feed(0, 0).slice(1));
    expect(pendingOf(run)).toEqual([0]);
  });
});

describe("two outputs for each input", () => {
  test("are no duplicates, and the report states their number", async () => {
    const report = await afterBaseline(undefined, [0, 1]).audit(EXACTLY_ONCE);
    expect(resultOf(report)).toEqual(["passed"]);
    expect(formatSummary(report, { color: false })).toContain("Outputs per input in file:out: 2");
  });

  test.each([
    { contents: [0], lines: ["missing 103"] },
    { contents: [0, 0], lines: ["missing 103", "duplicated 103"] },
    { contents: [0, 1, 2], lines: ["duplicated 103"] },
  ])("are required, so that $contents fails", async ({ contents, lines }) => {
    const run = afterBaseline(undefined, [0, 1]);
    run.write(run.feed(0), { contents });
    expect(resultOf(await run.audit(EXACTLY_ONCE))).toEqual(["failed", ...lines]);
  });

  test("are learned although the last input of the baseline has only its first", () => {
    const run = new PipelineRun();
    run.write(run.feed(0), { contents: [0, 1] });
    run.poll();
    run.write(run.feed(0));
    run.append({ kind: "phase", phase: "faults" });
    expect([run.deliveries.sinks[0]!.shape, run.deliveries.isPending(1)]).toEqual([2, true]);
  });

  test("are duplicates if the baseline had one, however they differ", async () => {
    const run = afterBaseline();
    run.write([0, 1], { contents: [7] });
    expect(resultOf(await run.audit(EXACTLY_ONCE))).toEqual(["failed", "duplicated 101 102"]);
  });

  test("are duplicates only if identical when the number varied in the baseline", async () => {
    const run = new PipelineRun();
    run.write(run.feed(0));
    run.write(run.feed(0), { contents: [0, 1] });
    run.endBaseline();
    run.write(run.feed(0), { contents: [0, 1, 2] });
    run.write(run.feed(0), { contents: [0, 0] });
    expect(resultOf(await run.audit(EXACTLY_ONCE))).toEqual(["failed", "duplicated 104"]);
  });
});

describe("several sinks", () => {
  test("every id is required in each expected sink", async () => {
    const run = afterBaseline(["file:out", "file:shipments"]);
    run.write(run.feed(0));
    const report = await run.audit();
    expect(resultOf(report)).toEqual(["failed", "missing 103"]);
    expect(report.findings[0]!.message).toContain("never arrived in file:shipments.");
  });

  test("an alternative stands in for all of them", async () => {
    const run = afterBaseline(["file:out", "file:shipments", "or file:dead"]);
    run.write(run.feed(0), { sink: "file:dead" });
    expect(resultOf(await run.audit())).toEqual(["passed"]);
  });

  test("input that reaches only the alternative shows nothing", async () => {
    const run = new PipelineRun(["file:out", "or file:dead"]);
    run.send("Fetch");
    run.write(run.feed(0, 0), { sink: "file:dead" });
    const report = await run.audit();
    expect(resultOf(report)).toEqual(["inconclusive"]);
    expect(report.doubts[0]!.reason).toContain("reached file:out");
  });

  test("a missing id in a topic that the description does not name suggests --or-expect", async () => {
    const script = new Script();
    script.send(["102"]);
    const { verdict, findings } = await script.audit(delivered([0, 2, 3]));
    expect(verdict).toBe("failed");
    expect(findings[0]!.message).toContain("add --or-expect topic:orders");
  });

  test("stated-scope: fed input without a sink is inconclusive", async () => {
    const run = new PipelineRun([]);
    run.feed(0);
    run.send("Fetch");
    run.endBaseline();
    const { verdict, doubts } = await run.audit();
    expect(verdict).toBe("inconclusive");
    expect(doubts.map(({ reason }) => reason)).toContain(
      "Nothing checked what became of the inputs of topic:orders.",
    );
  });
});

describe("an id in a stored record", () => {
  const sink = { topic: "orders", offsets: [3] };

  test("an output that only compaction has removed has arrived, but one never written has not", async () => {
    const script = new Script({ isCompacted: true });
    const key = Buffer.from("total");
    script.send(["101", "102", "other", "104"].map((id) => ({ key, value: Buffer.from(id) })));
    script.compactAway(0, 1);
    const report = await script.audit(delivered([3], { sink }));
    expect(resultOf(report)).toEqual(["failed", "missing 103"]);
    expect(report.totals.arrived).toBe(3);
  });

  test("an aborted output that compaction has removed is missing", async () => {
    const script = new Script({ isCompacted: true });
    script.send(["101"], { isTransactional: true });
    script.endTransaction("aborted");
    script.send(["102", "103", "104"]);
    script.compactAway(0);
    const report = await script.audit(
      delivered([1, 2, 3], { sink: { ...sink, offsets: [2, 3, 4] } }),
    );
    expect(resultOf(report)).toEqual(["failed", "missing 101"]);
  });

  test.each([
    { inputs: [0, 2, 3], lines: ["inconclusive"] },
    { inputs: [0, 3], lines: ["failed", "missing 103"] },
    { inputs: [0, 1, 2, 3], lines: ["passed"] },
  ])("an ambiguous match is a doubt about that id alone: $inputs", async ({ inputs, lines }) => {
    const gaps = [{ kind: "ambiguous", inputs: [1] }] as const;
    expect(resultOf(await new Script().audit(delivered(inputs, { sink: { gaps } })))).toEqual(
      lines,
    );
  });

  test.each([
    { inputs: [0, 1, 2, 3], lines: ["inconclusive"] },
    { inputs: [0, 1, 2, 2, 3], lines: ["inconclusive"] },
    { inputs: [0, 1, 3], lines: ["failed", "missing 103"] },
  ])("an old row prevents a pass, and excuses no loss: $inputs", async ({ inputs, lines }) => {
    const gaps = [{ kind: "old-rows", inputs: [2] }] as const;
    const options = delivered(inputs, { sink: { gaps } });
    const report = await new Script().audit({ ...options, guarantee: ["exactly-once"] });
    expect(resultOf(report)).toEqual(lines);
  });

  test.for<[number, string[]]>([
    [0, ["failed", "missing 103"]],
    [1, ["inconclusive"]],
    [2, ["inconclusive"]],
  ])("a reused id with %i outputs", async ([count, lines]) => {
    const run = new PipelineRun();
    run.write(run.feed(0, 0));
    run.endBaseline();
    run.feed(0);
    run.append({ kind: "id-reused", input: 2 });
    run.write(Array<number>(count).fill(2));
    const report = await run.audit({ guarantee: ["exactly-once"] });
    expect(resultOf(report)).toEqual(lines);
    expect(report.doubts[0]?.reason).toContain("accepted the id 103 more than once");
  });

  test.for([
    [{ kind: "rotated" }, ["inconclusive"]],
    [{ kind: "deleted" }, ["inconclusive"]],
    [{ kind: "open-transaction", inputs: [1] }, ["failed", "missing 103"]],
  ] as const)("the gap %j is a doubt about the absent ids that it covers", async ([gap, lines]) => {
    const report = await new Script().audit(delivered([0, 3], { sink: { gaps: [gap] } }));
    expect(resultOf(report)).toEqual(lines);
    expect(report.doubts.map(({ code }) => code)).toEqual(["sink-incomplete"]);
  });

  test("a schema that does not load is named, and prevents a pass", async () => {
    const auditWith = (text: string) => {
      const runEvents = delivered([0, 1, 2, 3]).runEvents.flatMap((event): RunEvent[] => {
        if (event.kind !== "description") return [event];
        const schema = { format: "avro", text, references: [] } as const;
        const sinks = event.sinks.map((sink) => ({ ...sink, idAt: "/id" }));
        return [
          { ...event, sinks },
          { kind: "schema", timeMs: event.timeMs, id: 7, schema },
        ];
      });
      return new Script().audit({ runEvents });
    };
    expect(resultOf(await auditWith('"long"'))).toEqual(["passed"]);
    const report = await auditWith('"Absent"');
    expect(resultOf(report)).toEqual(["inconclusive"]);
    expect(report.doubts[0]?.reason).toMatch(
      /id 7 .* does not load: the type Absent is not defined/,
    );
  });

  test.for([
    ["http://localhost/orders", false, true],
    ["http://localhost/orders", true, false],
    ["file:out", false, false],
  ] as const)("if %s grows: %s, paging is a possible cause: %s", async ([sink, grows, isNamed]) => {
    const run = afterBaseline([sink]);
    run.feed(0, 0, 0, 0, 0);
    run.poll();
    if (grows) run.write(run.feed(0), { sink });
    run.wait("end");
    const { verdict, findings } = await run.stopAndAudit();
    expect(verdict).toBe("failed");
    expect(
      findings[0]!.cause.includes(`Paging is another possible cause: ${sink} stayed at 2 outputs`),
    ).toBe(isNamed);
  });

  test.for([
    [[0, 1, 3], []],
    [[0, 1, 2, 3], ["bailed"]],
  ] as const)("after --bail and the arrival of %j, the doubts are %j", async ([inputs, codes]) => {
    const { runEvents } = delivered(inputs);
    runEvents.push({ kind: "obstacle", code: "bailed", timeMs: runEvents.at(-1)!.timeMs });
    const { doubts } = await new Script().audit({ runEvents });
    expect(doubts.map(({ code }) => code)).toEqual(codes);
  });

  test.each([
    [2_000, "inconclusive"],
    [7_000, "failed"],
  ])("the response that a stopped server gave until %i makes a run %s", async (lastMs, verdict) => {
    const gaps = [{ kind: "server-stopped", firstMs: 0, lastMs }] as const;
    expect((await new Script().audit(delivered([0], { sink: { gaps } }))).verdict).toBe(verdict);
  });
});

describe("aborted input", () => {
  /** A read_uncommitted consumer has read an aborted record with this id, and then all of `committed`. */
  function readingAborted(id: string, committed = IDS): Script {
    const script = new Script();
    script.send([id], { isTransactional: true });
    script.endTransaction("aborted");
    script.send(committed);
    script.fetch(0, 0, { isReadCommitted: false });
    return script;
  }
  const all = [0, 1, 2, 3];

  test.each([
    [true, EXACTLY_ONCE, "failed"],
    [false, EXACTLY_ONCE, "passed"],
    [true, {}, "passed"],
  ])("an aborted read with a driver (%s) under %j has %s", async (hasDriver, options, verdict) => {
    const request = { ...options, ...delivered(all, { input: { hasDriver } }) };
    expect(resultOf(await readingAborted("100").audit(request))).toEqual([verdict, "aborted-read"]);
  });

  test("an aborted input that arrives fails, unless it was committed too", async () => {
    const request = { ...EXACTLY_ONCE, ...delivered(all) };
    const report = await readingAborted("101", IDS.slice(1)).audit(request);
    expect(resultOf(report)).toEqual(["failed", "aborted-read 101"]);
    expect((await readingAborted("101").audit(request)).verdict).toBe("passed");
  });
});

describe("the order of each key", () => {
  /** A driver has written the ids with these keys, to these partitions. */
  function written(keys: string, partitions = [0, 0, 0, 0]): Script {
    const script = new Script();
    for (const [index, id] of IDS.entries())
      script.send([{ key: Buffer.from(keys.charAt(index)), value: Buffer.from(id) }], {
        partition: partitions[index]!,
      });
    return script;
  }
  const swapped = delivered([1, 0, 2, 3]);

  test.each([
    { name: "one key", script: written("aabb"), lines: ["failed", "reordered 101"] },
    { name: "two keys", script: written("abab"), lines: ["passed"] },
    { name: "two partitions", script: written("aaaa", [0, 1, 0, 1]), lines: ["passed"] },
    { name: "keys that never repeat", script: written("abcd"), lines: ["inconclusive"] },
  ])("a swap of inputs with $name", async ({ script, lines }) => {
    expect(resultOf(await script.audit({ ...ORDERED, ...swapped }))).toEqual(lines);
  });

  test("a producer whose keys never repeat must keep the order of a partition", async () => {
    const script = new Script();
    script.send(["102", "101", "103", "104"]);
    const request = delivered([1, 0, 2, 3], { sink: { topic: "orders", offsets: [0, 1, 2, 3] } });
    expect(resultOf(await script.audit({ ...ORDERED, ...request }))).toEqual([
      "failed",
      "reordered 101",
    ]);
  });

  test("a run that does not ask for order does not mention it", async () => {
    expect(resultOf(await written("aabb").audit(swapped))).toEqual(["passed"]);
  });
});

test("the trace of a missing input quotes the response that has accepted it", async () => {
  const run = new PipelineRun(["file:out"], { name: "http://localhost/", topic: null });
  run.write(run.feed(0, 0));
  run.endBaseline();
  run.append({ kind: "input", id: "103", partition: 0, response: '{"error":"NOT_STORED"}' });
  const { findings } = await run.audit();
  expect(findings[0]?.trace.steps[0]?.text).toBe(
    'It was accepted (http://localhost/) with the response {"error":"NOT_STORED"}',
  );
});
