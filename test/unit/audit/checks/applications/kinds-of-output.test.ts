import { expect, test } from "vitest";
import { parseIdLocation } from "../../../../../src/audit/checks/evidence/id-location.ts";
import { describeDetails } from "../../../../../src/audit/report/summary/scope.ts";
import type { SinkDescription } from "../../../../../src/timeline/run-events.ts";
import { PipelineRun } from "../support/pipeline-run.ts";
import { Script } from "../support/script.ts";

const KINDS = { debit: String.raw`pattern:debit (\d+)`, credit: String.raw`pattern:credit (\d+)` };
const SINK = "topic:orders";

/** Returns a run after its baseline, in which each input has had these outputs. */
function runWith(idAt: SinkDescription["idAt"], contents: number[]): PipelineRun {
  const sinks = [{ name: SINK, topic: "orders", isAlternative: false, idAt }];
  const run = new PipelineRun([SINK], { topic: null }, { sinks });
  run.write(run.feed(0, 0), { sink: SINK, contents });
  run.endBaseline();
  return run;
}

test("an input that lacks one kind of output is missing, and its trace names that kind", async () => {
  const run = runWith(KINDS, [0, 1]);
  run.write(run.feed(0), { sink: SINK, contents: [0, 0] });
  const { findings } = await run.audit();
  const missing = findings.find(({ kind }) => kind === "missing");
  expect(missing).toMatchObject({ severity: "error", sampleIds: ["103"] });
  expect(missing?.trace.outcome).toContain("2 times in topic:orders (not as credit)");
});

test.for([
  ["credit 103 at 1", "passed"],
  ["debit 103 at 1", "failed"],
] as const)(
  "if compaction has removed %s before a debit, the run has %s",
  async ([first, verdict]) => {
    const script = new Script({ isCompacted: true });
    for (const value of [first, "debit 103 at 2"])
      script.send([{ key: Buffer.from("account"), value: Buffer.from(value) }]);
    script.compactAway(0);
    const run = runWith(KINDS, [0, 1]);
    run.write(run.feed(0), { sink: SINK });
    expect((await run.audit({}, script)).verdict).toBe(verdict);
  },
);

test.for<[SinkDescription["idAt"], number[], boolean]>([
  [undefined, [0], true],
  ["/id", [0], false],
  ["/id", [0, 1], true],
  [KINDS, [0, 1], false],
])(
  "with idAt %j and the outputs %j, a pass says how it has counted: %s",
  async ([idAt, contents, isSaid]) => {
    const report = await runWith(idAt, contents).audit();
    expect(report.verdict).toBe("passed");
    expect(
      describeDetails(report)
        .join()
        .includes("anything with the id and the usual words in topic:orders"),
    ).toBe(isSaid);
  },
);

test("a pattern reads a decoded record as JSON", () => {
  const read = parseIdLocation(String.raw`pattern:"debit","order":"?(\d+)`);
  expect([read({ leg: "debit", order: 17n }), read({ leg: "credit", order: 17 })]).toEqual([
    ["17"],
    [],
  ]);
});
