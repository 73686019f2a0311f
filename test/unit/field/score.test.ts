import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { readRunFile } from "../../../src/cli/run/run-file.ts";
import { ENDINGS, EVENTS } from "../../../src/harness/checks/fate.ts";
import { CODES } from "../../../src/harness/checks/repetition.ts";
import type { RunReport, Verdict } from "../../../src/index.ts";
import { variantsOf, writeVariant } from "../../field/support/cases.ts";
import { gradeOf, regressionOf, type Result } from "../../field/support/grade.ts";
import {
  queueOf,
  readScores,
  SCORE_PAGE,
  scorePage,
  withResult,
} from "../../field/support/scores.ts";
import { checkReport } from "../../field/support/truth-reporter.ts";
import type { Truth } from "../../field/support/truth.ts";

const ALL = variantsOf("all");
const [[CORRECT], [FAULTY]] = [variantsOf("inbox/correct"), variantsOf("inbox/commit")];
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
    return { severity: "error", kind, causeCode, topic, count: 1 };
  });
  const report = { verdict, findings, totals: { accepted: 9, arrived: 8 }, run: { isInterrupted } };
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
    const source = readFileSync("src/harness/checks/cause.ts", "utf8");
    const codes = ALL.flatMap((each) => (each.verdict === "failed" ? each.causeCodes : []));
    const fates = ENDINGS.flatMap((ending) =>
      (ending === "exited" ? ["after-commit", "after-acceptance"] : Object.values(EVENTS)).map(
        (event) => `${ending}-${event}`,
      ),
    );
    const named = codes.filter((code) => ![...fates, ...Object.values(CODES)].includes(code));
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

  test("has true counts if the inputs of a cured stall have arrived", () => {
    const run = runOf("failed", [LOSS, "stalled stall"], { missing: 1, isStalled: true });
    expect(gradeOf(FAULTY, run, {}).hasTrueCounts).toBe(true);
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
  ] as const)("with one accepted loss of %i is: %s", ([missing, outcome]) => {
    const run = runOf("passed", [LOSS], { missing });
    Object.assign(run.report.findings[0]!, { severity: "accepted" });
    expect(gradeOf(CORRECT, run, {}).outcome).toBe(outcome);
  });

  test("is a pass with a stall that the user has accepted", () => {
    const run = runOf("passed", ["stalled stall"], { isStalled: true });
    Object.assign(run.report.findings[0]!, { severity: "accepted" });
    expect(gradeOf(CORRECT, run, {}).outcome).toBe("passed");
  });

  test("is a false pass if the truth breaks the stated guarantee", () => {
    const run = runOf("passed", [], { duplicated: 1 });
    expect(gradeOf(CORRECT, run, { guarantee: ["exactly-once"] }).outcome).toBe("false pass");
  });

  test("has the right cause only if every error has it, and true counts only if they are exact", () => {
    expect(FOUND).toMatchObject({ hasRightCause: true, hasTrueCounts: true });
    const run = runOf("failed", [LOSS, "missing sought-past"], { missing: 1 });
    expect(gradeOf(FAULTY, run, {})).toMatchObject({ hasRightCause: false, hasTrueCounts: false });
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

test.each([
  [true, "| missed at old, blind |"],
  [false, "| missed at old |"],
])("the page shows a miss, and keeps it as the first result (blind: %s)", (blind, cell) => {
  const variant = { ...FAULTY, blind };
  const scores = withResult({ latest: {}, first: {} }, variant, MISSED);
  expect(scorePage([variant], scores)).toContain("| **missed** |");
  expect(scorePage([variant], withResult(scores, variant, FOUND))).toContain(
    `| found | right | right | 1 | 1 | new ${cell}`,
  );
});

test("the shards play each variant once, the longest first", () => {
  const shards = ["1/3", "2/3", "3/3"].flatMap((shard) => queueOf([...ALL, FAULTY], shard, {}));
  expect(shards.map(({ name }) => name).toSorted()).toEqual(ALL.map(({ name }) => name).toSorted());
  const recorded = { [CORRECT.name]: FOUND, [FAULTY.name]: { ...FOUND, seconds: 2 } };
  expect(queueOf([CORRECT, FAULTY], "1/1", recorded)).toEqual([FAULTY, CORRECT]);
});
