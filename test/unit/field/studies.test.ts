import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import type { Plan, RunReport, Verdict } from "../../../src/index.ts";
import { type Replay, replay } from "../../field/support/replay.ts";
import {
  currentFoundPage,
  type Entry,
  FOUND_PAGE,
  foundPage,
  type Run,
} from "../../field/study/support/page.ts";
import type { Program } from "../../field/study/support/programs.ts";

const planOf = (scenario: string): Plan => ({ version: 1, steps: [{ scenario }] });
const PASSED: Replay = {
  verdict: "passed",
  kinds: [],
  confirmed: [],
  reason: null,
  seconds: 5,
  runCount: 1,
};
const LOST: Replay = { ...PASSED, verdict: "failed", kinds: ["lost"], confirmed: ["missing"] };
const NOT_RUN: Replay = { ...PASSED, verdict: "inconclusive", reason: "No power.", runCount: 0 };

describe("a replay", () => {
  const runOf = (verdict: Verdict, isInterrupted = false) => ({
    report: {
      verdict,
      findings: [],
      doubts: [],
      run: { isInterrupted, failures: [] },
    } as unknown as RunReport,
    confirmed: verdict === "failed" ? LOST.confirmed : [],
  });
  const options = { target: "kafka", plan: planOf("lost-ack"), maxRuns: 3 } as const;

  test("ends at the first run that shows harm", async () => {
    const play = (run: number) => Promise.resolve(runOf(run === 2 ? "failed" : "passed"));
    expect(await replay({ ...options, play })).toMatchObject({ verdict: "failed", runCount: 2 });
  });

  test("has no result if its run is interrupted", async () => {
    const play = () => Promise.resolve(runOf("passed", true));
    await expect(replay({ ...options, play })).rejects.toThrow("interrupted");
  });

  test("is inconclusive without a run if the target cannot run the plan", async () => {
    const play = () => Promise.resolve(runOf("failed"));
    const result = await replay({ ...options, plan: planOf("power-loss-all"), play });
    expect(result).toMatchObject({ verdict: "inconclusive", runCount: 0 });
    expect(result.reason).toContain("`power`");
  });
});

describe("the page about what Holdfast has found", () => {
  const pageOf = (holdfast: Replay | undefined, kafka?: Replay, extra?: Partial<Entry>): string => {
    const program = { name: "a", title: "A", version: "1", config: "Safe." } as Program;
    const texts = { id: "b", title: "It loses", seen: "Loss.", cause: "A typo." };
    const plan = planOf("lost-ack");
    const bug: Entry = { ...texts, class: "bug", foundBy: "run", plan, program, holdfast, kafka };
    const run: Partial<Run> = {
      program,
      outcome: "found",
      errors: ["missing dual-write"],
      commit: "c",
    };
    return foundPage([run as Run], [{ ...bug, ...extra }]);
  };

  test.each([
    [{ error: "missing dual-write" }, 1],
    [{ error: "missing ids-not-visible" }, 0],
    [{}, 0],
  ])("credits the default run only with a bug whose error it had (%j)", (extra, count) => {
    expect(pageOf(LOST, LOST, extra)).toContain(`found ${count} of these 1 bugs unaided`);
  });

  test("is what the results generate (npm run study:programs -- page)", () => {
    expect(readFileSync(FOUND_PAGE, "utf8")).toBe(currentFoundPage());
  });

  test.each([undefined, PASSED, { ...LOST, confirmed: [] }])(
    "has no report of a bug whose replay did no harm (%#)",
    (holdfast) => {
      expect(pageOf(holdfast)).toContain("## Seen, but not confirmed");
      expect(pageOf(holdfast)).not.toContain("###");
    },
  );

  test.each([
    [LOST, "| Reproduced |"],
    [{ ...LOST, confirmed: ["stalled"] }, "| Not reproduced |"],
    [PASSED, "| Not reproduced |"],
    [NOT_RUN, "| Not run |"],
  ] as const)(
    "claims a reproduction on Apache Kafka only for the same harm (%#)",
    (kafka, cell) => {
      expect(pageOf(LOST, kafka)).toContain(cell);
    },
  );
});
