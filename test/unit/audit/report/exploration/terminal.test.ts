import { expect, test } from "vitest";
import { terminalReporter } from "../../../../../src/audit/report/formats/terminal.ts";
import type { ExplorationProgress } from "../../../../../src/audit/report/model/exploration.ts";
import { FAILED_EXPLORATION, FAILURE } from "../../../../support/exploration-reports.ts";

const PROGRESS: ExplorationProgress = {
  activities: ["Fetch: lost-response"],
  counts: { survived: 37, failed: 2, known: 0, inconclusive: 0, "not-reached": 1, untried: 172 },
  failureCount: 1,
  elapsedMs: 75_000,
  remainingMs: 330_000,
  budgetMs: 600_000,
};
const TEXT = "40 of 212 points, 1 failure, about 6 min left; Fetch: lost-response";

function setUp(hasStatusLine: boolean) {
  const screen = { nowMs: 0, status: "", lines: [] as string[], result: "" };
  const terminal = {
    hasColor: false,
    printResult: ({ text }: { readonly text: string }) => void (screen.result = text),
    printDiagnostic: (line: string) => void screen.lines.push(line),
    liveColumns: () => (hasStatusLine ? 120 : null),
    showStatus: (text: string) => void (screen.status = text),
    showActivity: () => () => undefined,
  };
  return {
    screen,
    reporter: terminalReporter(
      terminal,
      { htmlPath: "out/report.html" },
      { nowMs: () => screen.nowMs },
    ),
  };
}

test("the status line has the counts and an estimate, and ends with the summary", async () => {
  const { screen, reporter } = setUp(true);
  reporter.onExplorationProgress!(PROGRESS);
  expect(screen).toMatchObject({ status: `  ⠋ ${TEXT}`, lines: [] });
  await reporter.onEnd!(FAILED_EXPLORATION);
  expect(screen.status).toBe("");
  expect(screen.result).toMatch(
    /^\nerror .*\(failure 1\).*\nReport: out\/report.html\n.*\nFAILED: [^\n]*$/s,
  );
});

test("the status line says when the budget will end first", () => {
  const { screen, reporter } = setUp(true);
  reporter.onExplorationProgress!({ ...PROGRESS, budgetMs: 100_000 });
  expect(screen.status).toContain("about 6 min left (budget: 30 s)");
});

test("without a status line, progress is printed every thirty seconds", () => {
  const { screen, reporter } = setUp(false);
  for (; screen.nowMs < 80_000; screen.nowMs += 1_000) reporter.onExplorationProgress!(PROGRESS);
  expect(screen.lines).toEqual([`  … ${TEXT}`, `  … ${TEXT}`]);
});

test("a failure is printed when it is found, and again when it is shrunk", () => {
  const { screen, reporter } = setUp(true);
  reporter.onFailure!({
    ...FAILURE,
    replays: { count: 0, failed: 0 },
    points: ["Produce to \u001B[2J"],
  });
  reporter.onFailure!(FAILURE);
  expect(screen.lines).toEqual([
    "\nFailure 1: 12 acknowledged records lost (Produce to \\u{1b}[2J)",
    "\nFailure 1: Shrunk to 1 step; failed in 2 of 3 replays. It is saved in failures/1.",
  ]);
});
