import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { CLIENT_BUGS } from "../../../src/audit/report/advice/client-bug-table.ts";
import type { Plan, RunReport, Verdict } from "../../../src/index.ts";
import { type Replay, replay } from "../../field/support/replay.ts";
import type { Result } from "../../field/support/grade.ts";
import {
  BUGS_PAGE,
  currentBugsPage,
  type Entry,
  findingRowsOf,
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

describe("the page about bugs in clients", () => {
  const rowsOf = (holdfast: Replay | undefined, kafka?: Replay, extra?: Partial<Entry>) => {
    const program = { name: "a", variant: { name: "study-a/release" } } as Program;
    const texts = { id: "b", title: "It loses", seen: "Loss.", cause: "A typo." };
    const bug: Entry = { ...texts, class: "bug", program, holdfast, kafka, ...extra };
    const run: Partial<Result> = { outcome: "found", errors: ["missing dual-write"] };
    return findingRowsOf(bug, { "study-a/release": run as Result });
  };

  test("is what the results generate (npm run study:programs -- page)", () => {
    expect(readFileSync(BUGS_PAGE, "utf8")).toBe(currentBugsPage());
  });

  test("has each anchor that a message names", () => {
    const anchors = CLIENT_BUGS.flatMap(({ source }) => source.split("client-bugs.md#")[1] ?? []);
    const page = currentBugsPage();
    expect(anchors).not.toEqual([]);
    expect(anchors.filter((anchor) => !page.includes(`<a id="${anchor}">`))).toEqual([]);
  });

  test.each([
    [{ error: "missing dual-write" }, "Found"],
    [{ error: "missing ids-not-visible" }, "Missed"],
    [{}, "Missed"],
  ])("credits the default run only with a bug whose error it had (%j)", (extra, cell) => {
    expect(rowsOf(LOST, LOST, extra)[0]).toContain(cell);
  });

  test.each([undefined, PASSED, { ...LOST, confirmed: [] }])(
    "has no row for a bug whose replay did no harm (%#)",
    (holdfast) => {
      expect(rowsOf(holdfast, LOST)).toEqual([]);
    },
  );

  test.each<Replay | undefined>([undefined, { ...LOST, confirmed: ["stalled"] }, PASSED, NOT_RUN])(
    "has no row for a bug that has not done the same harm on Apache Kafka (%#)",
    (kafka) => {
      expect(rowsOf(LOST, kafka)).toEqual([]);
    },
  );
});
