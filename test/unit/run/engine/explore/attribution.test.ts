import { describe, expect, test } from "vitest";
import type { RunReport } from "../../../../../src/audit/report/model/reporter.ts";
import { Attribution, resultOf } from "../../../../../src/run/engine/explore/attribution.ts";
import type { Attempt } from "../../../../../src/run/engine/explore/attempts.ts";

const SERVICE = true;
const COMMAND = false;
const MISSING = { kind: "missing", severity: "error", fault: null, startMs: 15, endMs: 15 };

interface Played {
  /** Whether each of its steps has hit. */
  readonly hits?: readonly boolean[];
  readonly hasRecovered?: boolean;
}

/** The points begin at the times 10, 20 and so on. */
function statesOf(
  catchUp: boolean,
  played: readonly Played[],
  run: { findings?: object[]; doubts?: object[]; exitCode?: number; isInterrupted?: boolean },
): string[] {
  const { findings = [], exitCode = 0, isInterrupted = false } = run;
  const attempts = played.map(({ hits = [true], hasRecovered = true }, index) => ({
    point: { steps: hits },
    outcomes: hits.map((hasHit) => (hasHit ? "hit" : "missed")),
    substitutes: new Map(),
    startMs: 10 * (index + 1),
    recoveredMs: hasRecovered ? 10 * (index + 2) : null,
  })) as unknown as Attempt[];
  const doubts = exitCode === 0 ? [] : [{ reason: "The command exited with code 1.", remedy: "" }];
  const report = {
    findings,
    doubts: [...doubts, ...(run.doubts ?? [])],
    scope: "end-to-end",
    run: { exitCode, isInterrupted, scenarios: [] },
  } as unknown as RunReport;
  const attribution = new Attribution(attempts, report, catchUp);
  return attempts.map((attempt) => attribution.shareOf(attempt).state);
}

describe("a service", () => {
  test("has survived the points before the one after which it did not catch up", () => {
    expect(statesOf(SERVICE, [{}, {}, { hasRecovered: false }], { findings: [MISSING] })).toEqual([
      "survived",
      "survived",
      "failed",
    ]);
  });

  test("is harmed by the last point that hit, not by one that waited for it in vain", () => {
    const played = [{}, { hits: [false], hasRecovered: false }];
    expect(statesOf(SERVICE, played, { findings: [{ ...MISSING, kind: "stalled" }] })).toEqual([
      "failed",
      "unknown",
    ]);
  });

  test("is in doubt at its last points if its input arrives only when it is stopped", () => {
    const doubts = [{ code: "output-held-back" }];
    expect(statesOf(SERVICE, [{}, {}, { hasRecovered: false }], { doubts })).toEqual([
      "survived",
      "inconclusive",
      "inconclusive",
    ]);
  });

  test("has neither survived nor failed a point whose harm is known", () => {
    const findings = [{ ...MISSING, severity: "known" }];
    expect(statesOf(SERVICE, [{}, { hasRecovered: false }], { findings })).toEqual([
      "survived",
      "known",
    ]);
  });

  test("has survived if the checks allow the loss that has ended the trial", () => {
    const findings = [{ ...MISSING, severity: "warning" }];
    expect(statesOf(SERVICE, [{}, { hasRecovered: false }], { findings })).toEqual([
      "survived",
      "survived",
    ]);
  });

  test("keeps the points from which it had recovered before an interruption", () => {
    expect(statesOf(SERVICE, [{}, { hasRecovered: false }], { isInterrupted: true })).toEqual([
      "survived",
      "unknown",
    ]);
  });
});

describe("a command", () => {
  test("is harmed by the point during which the records were accepted", () => {
    expect(statesOf(COMMAND, [{}, {}], { findings: [MISSING] })).toEqual(["failed", "survived"]);
  });

  test("that fails at its end, as a test suite does, leaves every point in doubt", () => {
    expect(statesOf(COMMAND, [{}, {}, {}, { hasRecovered: false }], { exitCode: 1 })).toEqual(
      Array(4).fill("inconclusive"),
    );
  });
});

test.for([
  ["sink-unreadable", "untried"],
  ["input-rejected", "inconclusive"],
] as const)("the first doubt %s leaves a point %s", ([code, state]) => {
  const attempt = { point: {}, requests: {} } as Attempt;
  const doubt = { code, reason: "", remedy: "" };
  expect(resultOf(attempt, { state: "inconclusive", doubt }, undefined).state).toBe(state);
});
