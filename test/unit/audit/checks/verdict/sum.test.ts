import { describe, expect, test, vi } from "vitest";
import * as absences from "../../../../../src/audit/checks/evidence/absences.ts";
import { CHECKS } from "../../../../../src/audit/checks/verdict/all.ts";
import * as doubting from "../../../../../src/audit/checks/verdict/doubts.ts";
import { combine } from "../../../../../src/audit/report/combine.ts";
import { formatSummary, summaryOf } from "../../../../../src/audit/report/summary/summary.ts";
import type { AuditReport } from "../../../../../src/audit/report/model/types.ts";
import { FEED_CLIENT_ID } from "../../../../../src/timeline/run-events.ts";
import { PipelineRun } from "../support/pipeline-run.ts";
import { Script } from "../support/script.ts";

const FED = { clientId: FEED_CLIENT_ID };
const HTTP = { name: "http://localhost/", topic: null };

/** For example "passed: 3 accepted = 2 arrived + 1 pending". The last input is the one that `PipelineRun.audit` adds. */
function sumIn(report: AuditReport): string {
  return `${report.verdict}: ${/^Ids: (.*?)\. /m.exec(summaryOf(report).totals.join("\n"))?.[1]}`;
}

function headlineOf(report: AuditReport): string {
  return summaryOf(report).conclusion.headline;
}

/** Returns a run whose input 101 has come through. */
function started(...args: ConstructorParameters<typeof PipelineRun>): PipelineRun {
  const run = new PipelineRun(...args);
  run.write(run.feed(0));
  run.endBaseline();
  return run;
}

/** Returns a ledger in which the topic has these ids, and a group has fetched them and committed up to an offset. */
function consumed(ids: readonly string[], committedOffset: number | null, writer = FED): Script {
  const script = new Script();
  script.send(ids, writer);
  script.join();
  script.fetch(0, ids.length - 1);
  if (committedOffset !== null) script.commit(committedOffset);
  return script;
}

describe("a probe that never arrives", () => {
  /** The probe 101 is absent, and 102 has come through. */
  function probed(source = {}, { isConsumer = true } = {}): PipelineRun {
    const run = new PipelineRun(undefined, source);
    run.feed(0);
    if (isConsumer) run.send("Fetch");
    run.write(run.feed(0));
    run.endBaseline();
    return run;
  }

  test.for([
    ["a topic", {}, FED],
    ["a gateway", HTTP, { clientId: "gateway" }],
  ] as const)("of %s is missing unless the consumer began after it", async ([, source, writer]) => {
    const sumFrom = async (firstOffset: number) => {
      const script = new Script();
      script.send(["101", "102"], writer);
      script.fetch(firstOffset, 1);
      return sumIn(await probed(source).audit({}, script));
    };
    expect(await sumFrom(1)).toBe("passed: 3 accepted = 2 arrived + 1 before the consumer's start");
    expect(await sumFrom(0)).toBe("failed: 3 accepted = 2 arrived + 1 missing");
  });

  test.for([
    [false, "failed: 3 accepted = 2 arrived + 1 missing"],
    [true, "passed: 3 accepted = 2 arrived + 1 before the consumer's start"],
  ] as const)(
    "of two groups with one client id, of which one has looked up the end: %s",
    async ([hasLookedUp, sum]) => {
      const script = new Script();
      script.send(["101"], FED);
      for (const group of ["billing", "metrics"]) script.join({ group });
      if (hasLookedUp) script.lookUpLatest();
      script.send(["102"], FED);
      script.fetch(0, 1);
      for (const group of ["billing", "metrics"]) script.commit(2, { group });
      expect(sumIn(await probed().audit({}, script))).toBe(sum);
    },
  );

  test.for([
    [1, "passed: 3 accepted = 2 arrived + 1 before the consumer's start"],
    [2, "failed: 3 accepted = 2 arrived + 1 missing"],
  ] as const)(
    "is explained only by a group that began early enough for the first arrival: at %s",
    async ([start, sum]) => {
      const script = consumed(["101", "102", "103"], 3);
      const metrics = { group: "metrics", clientId: "metrics" };
      script.join(metrics);
      script.fetch(start, 2, metrics);
      script.commit(3, metrics);
      expect(sumIn(await probed().audit({}, script))).toBe(sum);
    },
  );

  test("is explained although a later input has a record before the start too", async () => {
    const script = new Script();
    script.send(["101", "102", "102"], { clientId: "gateway" });
    script.fetch(2, 2);
    expect(sumIn(await probed(HTTP).audit({}, script))).toContain("1 before the consumer's start");
  });

  test.for([
    ["has fetched it", 0, "1 missing"],
    ["began after it", 1, "1 before the consumer's start"],
    ["has read a topic that no longer exists", null, "1 removed by a step"],
  ] as const)("before a removal, with a consumer that %s", async ([, firstOffset, term]) => {
    const run = probed();
    const script = new Script();
    run.append({ kind: "inputs-removed" });
    if (firstOffset !== null) {
      script.send(["101", "102"], FED);
      script.fetch(firstOffset, 1);
      script.trim(2);
    }
    expect(sumIn(await run.audit({}, script))).toContain(`2 arrived + ${term}`);
  });

  test("may be in a partition from whose end the consumer has fetched nothing", async () => {
    const script = new Script();
    script.send(["101"], FED);
    script.lookUpLatest();
    expect(sumIn(await probed().audit({}, script))).toContain("1 before the consumer's start");
  });

  test.for([true, false])(
    "is missing if it is an accepted request in no topic, with a consumer: %s",
    async (isConsumer) => {
      const run = probed(HTTP, { isConsumer });
      expect(run.deliveries.isPending(0)).toBe(!isConsumer);
      expect(sumIn(await run.audit())).toBe("failed: 3 accepted = 2 arrived + 1 missing");
    },
  );

  test("is undecided if it is a line, which the application may not have read", async () => {
    const report = await probed({ name: "file:in", topic: null }, { isConsumer: false }).audit();
    expect(sumIn(report)).toBe("inconclusive: 3 accepted = 2 arrived + 1 undecided");
    expect(report.doubts).toMatchObject([{ code: "undecided" }]);
  });
});

describe("input behind an invalid record at which the run has given up", () => {
  const IDS = ["101", "102", "103"];

  /** 102 is invalid, and 103 never arrives. */
  function givenUp(run: PipelineRun): PipelineRun {
    run.append({ kind: "step-begin", names: ["invalid-input"] });
    const input = run.feedVariant("truncated", 0);
    run.feed(0);
    run.wait("input");
    run.append({ kind: "given-up", input });
    return run;
  }

  test.for([
    ["has not passed it", 1, "passed: 3 accepted = 2 arrived + 1 pending"],
    ["has committed past it", 3, "inconclusive: 3 accepted = 2 arrived + 1 undecided"],
    ["never commits", null, "inconclusive: 3 accepted = 2 arrived + 1 undecided"],
  ] as const)("with a group that %s", async ([, committedOffset, sum]) => {
    expect(sumIn(await givenUp(started()).audit({}, consumed(IDS, committedOffset)))).toBe(sum);
  });

  test.for([
    [["101", "102", "103"], "passed: 3 accepted = 2 arrived + 1 pending"],
    [["101", "102", "103", "104"], "inconclusive: 3 accepted = 2 arrived + 1 undecided"],
  ] as const)("with one group blocked, and another past all of %j", async ([ids, sum]) => {
    const script = consumed(ids, ids.length);
    script.commit(1, { group: "metrics" });
    expect(sumIn(await givenUp(started()).audit({}, script))).toBe(sum);
  });

  test("is pending in a later topic too", async () => {
    const script = consumed(IDS, 1, { clientId: "gateway" });
    const report = await givenUp(started(undefined, HTTP)).audit({}, script);
    expect(sumIn(report)).toBe("passed: 3 accepted = 2 arrived + 1 pending");
    expect(headlineOf(report)).not.toContain("Every");
  });

  test("is pending in a partition without a commit if the group commits another", async () => {
    const script = consumed(IDS.slice(0, 2), 1);
    script.send(["103"], { ...FED, partition: 1 });
    expect(sumIn(await givenUp(started()).audit({}, script))).toContain("+ 1 pending");
  });

  test("is not pending if retention has removed it", async () => {
    const script = consumed(IDS, 1);
    script.trim(3);
    expect(sumIn(await givenUp(started()).audit({}, script))).toContain("+ 1 undecided");
  });

  test.for([
    [[], ["undecided"]],
    [[{ topic: "orders", partition: 0, offset: 1 }], []],
  ] as const)(
    "needs a commit if only a command checks the output: %j",
    async ([offsets, codes]) => {
      const run = new PipelineRun([]);
      run.append({
        kind: "description",
        source: run.deliveries.source!,
        sinks: [],
        hasCheck: true,
      });
      run.send("Fetch");
      run.feed(0);
      run.endBaseline();
      run.append({ kind: "group-lag", group: "g", startMs: 0, pending: 0, committed: 1, offsets });
      const { doubts } = await givenUp(run).audit();
      expect(doubts.map(({ code }) => code).filter((code) => code === "undecided")).toEqual(codes);
    },
  );

  test("says how to settle it if it is undecided", async () => {
    const { doubts } = await givenUp(started()).audit({}, consumed(IDS, 3));
    expect(doubts.map(({ remedy }) => remedy)).toEqual([
      expect.stringContaining("--skip invalid-input"),
    ]);
  });
});

test.for([
  [1, "pending"],
  [null, "unchecked"],
] as const)(
  "with the committed offset %s, input after the last wait is %s",
  async ([committedOffset, term]) => {
    const run = started();
    run.wait("catch-up");
    run.feed(1);
    const report = await run.audit({}, consumed(["101", "102"], committedOffset));
    expect(sumIn(report)).toBe(`passed: 3 accepted = 2 arrived + 1 ${term}`);
    expect(headlineOf(report)).toBe("No accepted record is missing (end to end)");
  },
);

test.for([
  [0, 1, "passed: 4 accepted = 3 arrived + 1 pending"],
  [0, 3, "failed: 4 accepted = 3 arrived + 1 missing"],
  [0, null, "failed: 4 accepted = 3 arrived + 1 missing"],
  [1, 1, "passed: 4 accepted = 3 arrived + 1 pending"],
  [1, 2, "inconclusive: 4 accepted = 3 arrived + 1 unchecked"],
  [1, null, "passed: 4 accepted = 3 arrived + 1 unchecked"],
] as const)(
  "a request after the last wait that one in partition %s has overtaken, with the committed offset %s",
  async ([partition, committedOffset, sum]) => {
    const run = started(undefined, HTTP);
    run.wait("catch-up");
    run.write(run.feed(0, 0).slice(1));
    const script = consumed(["101", "102"], null, { clientId: "gateway" });
    script.send(["103"], { clientId: "gateway", partition });
    script.fetch(0, 2, { partition });
    if (committedOffset !== null) script.commit(committedOffset);
    expect(sumIn(await run.audit({}, script))).toBe(sum);
  },
);

test("input that a step has deleted from its topic has a term of its own", async () => {
  const run = started();
  run.feed(0);
  run.append({ kind: "inputs-removed" });
  expect(sumIn(await run.audit())).toBe("passed: 3 accepted = 2 arrived + 1 removed by a step");
});

test("an output does not show that an input has arrived if another input has its id", async () => {
  const run = started();
  run.append({ kind: "id-reused", input: 0 });
  expect(sumIn(await run.audit())).toBe("inconclusive: 2 accepted = 1 arrived + 1 undecided");
});

describe("a bug in the checks breaks the run", () => {
  test("if no finding counts an absent input", async () => {
    using findMissing = vi.spyOn(CHECKS.missing, "onRun");
    findMissing.mockReturnValue();
    const run = started();
    run.feed(0);
    const report = await run.audit();
    expect(sumIn(report)).toBe("inconclusive: 3 accepted = 2 arrived + 1 undecided");
    expect(formatSummary(report)).toMatch(/^BROKEN: /);
    expect(headlineOf(report)).toContain('each required input that is absent: {"id":"102"}');
  });

  test("if no doubt covers an undecided input", async () => {
    using findDoubts = vi.spyOn(doubting, "findDoubts");
    findDoubts.mockReturnValue([]);
    const run = started();
    run.append({ kind: "id-reused", input: 0 });
    expect(headlineOf(await run.audit())).toContain("no input is missing, stalled or undecided");
  });

  test("if an input has two terms", async () => {
    using explainAbsences = vi.spyOn(absences, "explainAbsences");
    explainAbsences.mockReturnValue(new Map([[0, "pending"]]));
    expect(headlineOf(await started().audit())).toContain("an accepted input is exactly one of");
  });
});

test("a dead letter has a term of its own, also in the sum of several trials", async () => {
  const run = started(["file:out", "or file:dead"]);
  run.write(run.feed(0), { sink: "file:dead" });
  const report = await run.audit();
  expect(sumIn(report)).toBe("passed: 3 accepted = 2 arrived + 1 in file:dead");
  const lossy = started();
  lossy.feed(0);
  expect(sumIn(combine([report, await lossy.audit(), report]))).toBe(
    "failed: 9 accepted = 6 arrived + 2 in file:dead + 1 missing",
  );
});

test("invalid, aborted and unusual input is counted apart", async () => {
  const run = started();
  for (const variant of ["empty", "aborted", "no-key"] as const) run.feedVariant(variant, 0);
  run.append({ kind: "output", process: "application", stream: "stderr", text: "ERROR: no key" });
  const report = await run.audit();
  expect(sumIn(report)).toBe("passed: 2 accepted = 2 arrived");
  expect(report.totals.apart).toEqual({ invalid: 1, aborted: 1, unusual: 1 });
  expect(formatSummary(report)).toContain("warning [missing]: 1 unusual record dropped");
  expect(headlineOf(report)).toBe(
    "No ordinary record is missing (end to end), but with 1 unusual record dropped",
  );
});

describe("input that is uncommitted when a wait runs out", () => {
  /** The wait for 102 runs out, and later input comes through. */
  function overdue(run: PipelineRun): PipelineRun {
    run.feed(0);
    run.lags.set("billing", { pending: 1, committed: 1 });
    expect(run.wait({ goal: "idle" }).state).toBe("stalled");
    run.lags.clear();
    run.wait("recovery", () => run.write(run.feed(0)));
    return run;
  }

  test("is only missing if the consumer has skipped it", async () => {
    const report = await overdue(started()).audit({}, consumed(["101", "102", "103"], 3));
    expect(report.findings).toMatchObject([{ kind: "missing", count: 1 }]);
    expect(sumIn(report)).toMatch(/ arrived \+ 1 missing$/);
  });

  test.for([
    [[], "failed", "stalled"],
    [[{ principle: "keep-working", after: ["start"], reason: "Known." }], "passed", "known"],
  ] as const)("and arrives later, with the entries %j", async ([known, verdict, term]) => {
    const run = overdue(started(undefined, {}, { known }));
    run.write([1]);
    expect(sumIn(await run.audit())).toMatch(new RegExp(`^${verdict}: .* arrived \\+ 1 ${term}$`));
  });
});

test.for([
  ["skipped", 4, "2 missing", []],
  ["fetched", 3, "1 missing + 1 undecided", [{ code: "undecided" }]],
] as const)(
  "a failed run has not waited for an input that the group has %s",
  async ([, nextOffset, terms, doubts]) => {
    const run = started();
    run.write(run.feed(0, 0).slice(1));
    run.wait("catch-up");
    run.write(run.feed(0, 0).slice(1));
    run.append({ kind: "wait-begin", goal: "end" });
    run.append({ kind: "wait-end", isCalledOff: true });
    const script = consumed(["101", "102", "103"], 3);
    script.send(["104", "105"], FED);
    script.fetch(nextOffset, 4);
    script.commit(5);
    const report = await run.stopAndAudit({}, script);
    expect(sumIn(report)).toBe(`failed: 5 accepted = 3 arrived + ${terms}`);
    expect(headlineOf(report)).not.toContain("skipped");
    expect(report.doubts).toMatchObject(doubts);
  },
);
