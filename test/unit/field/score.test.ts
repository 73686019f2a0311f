import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { readRunFile } from "../../../src/cli/run/run-file.ts";
import { ENDINGS, EVENTS } from "../../../src/audit/checks/results/non-delivery.ts";
import { CODES } from "../../../src/audit/checks/results/repetition.ts";
import { ABSENCE_TERMS } from "../../../src/audit/checks/results/types.ts";
import type { RunReport, Verdict } from "../../../src/index.ts";
import { variantsOf, writeVariant } from "../../field/support/cases.ts";
import { gradeOf, needsWholePlan, regressionOf, type Result } from "../../field/support/grade.ts";
import { reportOf, SCORE_PAGE, scorePage } from "../../field/support/score-page.ts";
import { queueOf, readScores, unplayedOf, withResult } from "../../field/support/scores.ts";
import { checkReport } from "../../field/support/truth-reporter.ts";
import type { Truth } from "../../field/support/truth.ts";

const ALL = variantsOf("all");
const [CORRECT] = variantsOf("inbox/correct");
const [FAULTY] = variantsOf("inbox/commit");
const CLEAN: Truth = {
  accepted: 9,
  arrived: 8,
  pending: 0,
  unchecked: 0,
  beforeStart: 0,
  missing: 0,
  duplicated: 0,
  reordered: 0,
  idleMs: 0,
  isStalled: false,
};
const NONE = Object.fromEntries(ABSENCE_TERMS.map((term) => [term, 0]));
const TOTALS = { accepted: 9, arrived: 8, absent: { ...NONE, missing: 1 } };
const LOSS = "missing committed-after-error";

/** A run whose report counts one missing input. Each error is "KIND CAUSE", or "KIND CAUSE TOPIC". */
function runOf(
  verdict: Verdict,
  errors: readonly string[],
  truth: Partial<Truth>,
  isInterrupted = false,
) {
  const findings = errors.map((each) => {
    const [kind, causeCode, topic = null] = each.split(" ");
    return { severity: "error", kind, causeCode, topic, count: 1, fix: { changes: [] } };
  });
  const report = { verdict, findings, totals: TOTALS, run: { isInterrupted } };
  return checkReport(report as unknown as RunReport, { ...CLEAN, ...truth });
}

const FOUND: Result = {
  ...gradeOf(FAULTY, runOf("failed", [LOSS], { missing: 1 }), {}),
  seconds: 1,
  cpuSeconds: 1,
  commit: "new",
};
const MISSED: Result = { ...FOUND, outcome: "missed", hasRightCause: null, commit: "old" };

describe("the corpus", () => {
  test("has only variants whose edits apply, and whose description is valid and chooses no fault", () => {
    const folder = mkdtempSync(join(tmpdir(), "holdfast-case-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    for (const variant of ALL) {
      writeVariant(variant, folder);
      const keys = Object.keys(readRunFile(join(folder, "holdfast.yaml")));
      expect(keys.join(), variant.name).not.toMatch(
        /faults|plan|bail|duration|outage|recovery|scenario/,
      );
    }
  });

  test("names only cause codes that exist", () => {
    const source = readFileSync("src/audit/checks/results/cause.ts", "utf8");
    const codes = ALL.flatMap((each) => (each.verdict === "failed" ? each.causeCodes : []));
    const composed = ENDINGS.flatMap((ending) =>
      (ending === "exited" ? ["after-commit", "after-acceptance"] : Object.values(EVENTS)).map(
        (event) => `${ending}-${event}`,
      ),
    );
    const named = codes.filter((code) => ![...composed, ...Object.values(CODES)].includes(code));
    expect(named.filter((code) => !new RegExp(` "?${code}"?:`).test(source))).toEqual([]);
  });

  test("has a result for the whole core, and the page that the results generate", () => {
    const scores = readScores();
    expect(ALL.filter(({ name, core }) => core && !(name in scores.latest))).toEqual([]);
    expect(readFileSync(SCORE_PAGE, "utf8")).toBe(scorePage(ALL, scores));
  });
});

describe("a grade", () => {
  test.each([
    ["found", FAULTY, "failed", [LOSS], { missing: 1 }],
    ["false failure", FAULTY, "failed", [LOSS], {}],
    ["other failure", FAULTY, "failed", ["stalled stall"], { missing: 1, isStalled: true }],
    ["missed", FAULTY, "passed", [], {}],
    ["false pass", FAULTY, "passed", [], { missing: 1 }],
    ["passed", CORRECT, "passed", [], { duplicated: 1 }],
    ["false pass", CORRECT, "passed", [], { missing: 1 }],
    ["false pass", CORRECT, "passed", [], { isStalled: true }],
    ["passed", CORRECT, "passed", [], { pending: 1 }],
    ["false failure", CORRECT, "failed", ["stalled stall"], { isStalled: true }],
    ["inconclusive", CORRECT, "inconclusive", [], {}],
  ] as const)("is %s (%#)", (...[outcome, variant, verdict, errors, truth]) => {
    expect(gradeOf(variant, runOf(verdict, errors, truth), {}).outcome).toBe(outcome);
  });

  test.for([
    ["a cured stall", true, { stalled: 1 }, { arrived: 9 }],
    ["a stall that lasts", true, { stalled: 1 }, { missing: 1 }],
    ["pending input", true, { pending: 1 }, { pending: 1 }],
    ["a loss as pending", false, { pending: 1 }, { missing: 1 }],
    ["a loss as before the start", false, { beforeStart: 1 }, { missing: 1 }],
    ["pending input as missing", false, { missing: 1 }, { pending: 1 }],
    ["an arrival as pending", false, { pending: 1 }, { arrived: 9 }],
    ["too few accepted inputs", false, { pending: 1 }, { accepted: 10, pending: 2 }],
  ] as const)("of a report that counts %s has true counts: %s", ([, isTrue, absent, truth]) => {
    const run = runOf("passed", [], truth);
    Object.assign(run.report, { totals: { ...TOTALS, absent: { ...NONE, ...absent } } });
    expect(gradeOf(CORRECT, run, {}).hasTrueCounts).toBe(isTrue);
  });

  test("counts the inputs in an --or-expect as arrived", () => {
    const run = runOf("passed", [], { arrived: 9 });
    const alternatives = [{ sink: "topic:dead", count: 1 }];
    Object.assign(run.report, { totals: { ...TOTALS, alternatives, absent: NONE } });
    expect(gradeOf(CORRECT, run, {}).hasTrueCounts).toBe(true);
  });

  test("compares only the duplicates in the truth's outputs", () => {
    const run = runOf("failed", [LOSS, "duplicated repeated-after-interruption table"], {
      missing: 1,
    });
    const withOutput = { ...FAULTY, truth: { ...FAULTY.truth, outputs: ["topic:table"] } };
    expect(gradeOf(FAULTY, run, {}).hasTrueCounts).toBe(true);
    expect(gradeOf(withOutput, run, {}).hasTrueCounts).toBe(false);
  });

  test.for([
    [1, "passed"],
    [2, "false pass"],
  ] as const)("with one known loss of %i is: %s", ([missing, outcome]) => {
    const run = runOf("passed", [LOSS], { missing });
    Object.assign(run.report.findings[0]!, { severity: "known" });
    expect(gradeOf(CORRECT, run, {}).outcome).toBe(outcome);
  });

  test("is a pass with a stall that the user has marked as known", () => {
    const run = runOf("passed", ["stalled stall"], { isStalled: true });
    Object.assign(run.report.findings[0]!, { severity: "known" });
    expect(gradeOf(CORRECT, run, {}).outcome).toBe("passed");
  });

  test("is a false pass if the truth breaks the stated guarantee", () => {
    const run = runOf("passed", [], { duplicated: 1 });
    expect(gradeOf(CORRECT, run, { guarantee: ["exactly-once"] }).outcome).toBe("false pass");
  });

  test("ignores a cause that the summary does not show, but records it", () => {
    const run = runOf("failed", [LOSS, "missing committed-without-output"], { missing: 2 });
    const { hasRightCause, errors } = gradeOf(FAULTY, run, {});
    expect([hasRightCause, errors.length]).toEqual([true, 2]);
  });

  test("has the right cause only if each mistake shows it, and true counts only if they are exact", () => {
    expect(FOUND).toMatchObject({ hasRightCause: true, hasTrueCounts: true });
    const run = runOf("failed", [LOSS, "missing dual-write"], { missing: 1 });
    expect(gradeOf(FAULTY, run, {})).toMatchObject({ hasRightCause: false, hasTrueCounts: false });
  });

  test("with --bail says so, and has counts only if the run has played its whole plan", () => {
    const found = gradeOf(FAULTY, runOf("failed", [LOSS], { missing: 5 }), { bail: true });
    expect(found).toMatchObject({ outcome: "found", bail: true, hasTrueCounts: null });
    const missed = gradeOf(FAULTY, runOf("passed", [], { arrived: 9 }), { bail: true });
    expect(missed).toMatchObject({ outcome: "missed", bail: true, hasTrueCounts: false });
  });

  test("needs the whole plan if --bail has ended the run at another harm", () => {
    const run = runOf("failed", ["stalled stall"], { isStalled: true });
    expect(needsWholePlan(gradeOf(FAULTY, run, { bail: true }))).toBe(true);
    expect(needsWholePlan(gradeOf(FAULTY, run, {}))).toBe(false);
    expect(needsWholePlan({ ...FOUND, bail: true })).toBe(false);
  });

  test("does not exist for an interrupted run, or one without input", () => {
    expect(() => gradeOf(CORRECT, runOf("passed", [], {}, true), {})).toThrow("interrupted");
    expect(() => gradeOf(CORRECT, runOf("passed", [], { accepted: 0 }), {})).toThrow("no input");
  });

  test.each<[Result | undefined, Result, boolean]>([
    [FOUND, MISSED, true],
    [FOUND, { ...FOUND, outcome: "inconclusive" }, true],
    [FOUND, { ...FOUND, hasRightCause: false }, true],
    [FOUND, { ...FOUND, hasTrueCounts: false }, true],
    [MISSED, { ...MISSED, outcome: "false pass" }, true],
    [undefined, MISSED, true],
    [undefined, { ...FOUND, hasTrueCounts: false }, true],
    [{ ...FOUND, bail: true }, { ...FOUND, hasRightCause: false, bail: true }, true],
    [{ ...FOUND, bail: true }, { ...FOUND, hasRightCause: false }, false],
    [undefined, FOUND, false],
    [MISSED, MISSED, false],
    [MISSED, { ...FOUND, hasRightCause: false }, false],
  ])("is compared with the recorded one (%#)", (recorded, now, isWorse) => {
    expect(regressionOf(recorded, now) !== null).toBe(isWorse);
  });

  test("of the core needs the right cause, whatever is recorded", () => {
    const wrong = { ...FOUND, hasRightCause: false };
    expect(regressionOf(wrong, wrong, true)).toContain("the cause is wrong");
  });
});

const NO_SCORES = { latest: {}, first: {}, machine: "2 cores" };

test.each([
  [true, "| Re-enactments of reported bugs | Default `run` | 0 of 1 |"],
  [false, "| Re-enactments of reported bugs | Default `run` | 0 of 0 |"],
])("a later result replaces a miss, except in the blind totals (blind: %s)", (blind, row) => {
  const variant = { ...FAULTY, blind };
  const scores = withResult(NO_SCORES, variant, MISSED);
  expect(scorePage([variant], scores)).toContain("| `inbox/commit` | missed |");
  const page = scorePage([variant], withResult(scores, variant, FOUND));
  expect(page).not.toContain("inbox/commit");
  expect(page).toContain("| 1 of 1 | 1 of 1 | 1 of 1 | 0 of 0 | 0 | 0 |");
  expect(page).toContain(row);
});

test("a variant that is marked as blind after its first result does not count as blind", () => {
  const scores = withResult(NO_SCORES, FAULTY, MISSED);
  expect(withResult(scores, { ...FAULTY, blind: true }, FOUND).first).toEqual({});
});

test("the report names a variant with a wrong cause or wrong counts, and counts the unplayed variants", () => {
  const reportWith = (flaw: Partial<Result>) =>
    reportOf([CORRECT, FAULTY], { [FAULTY.name]: { ...FOUND, ...flaw } });
  expect(reportWith({})).toContain("| 1 of 2 |");
  expect(reportWith({})).not.toContain("inbox/commit");
  expect(reportWith({ hasRightCause: false })).toContain("wrong cause:** `inbox/commit`.");
  expect(reportWith({ hasTrueCounts: false })).toContain("duplicated records:** `inbox/commit`.");
});

test("of the unplayed variants, one whose kind has been quick comes first", () => {
  const [correct, faulty] = variantsOf("batch-job");
  const recorded = { [CORRECT.name]: { ...FOUND, seconds: 9 }, [correct.name]: FOUND };
  expect(unplayedOf([CORRECT, FAULTY, correct, faulty!], recorded)).toEqual([faulty, FAULTY]);
});

test("the shards play each variant once, the longest first", () => {
  const shards = ["1/3", "2/3", "3/3"].flatMap((shard) => queueOf([...ALL, FAULTY], shard, {}));
  expect(shards.map(({ name }) => name).toSorted()).toEqual(ALL.map(({ name }) => name).toSorted());
  const recorded = { [CORRECT.name]: FOUND, [FAULTY.name]: { ...FOUND, seconds: 2 } };
  expect(queueOf([CORRECT, FAULTY], "1/1", recorded)).toEqual([FAULTY, CORRECT]);
});
