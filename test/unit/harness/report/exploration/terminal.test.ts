import { expect, test } from "vitest";
import { explorationReporter } from "../../../../../src/harness/report/exploration/terminal.ts";
import type { ExplorationProgress } from "../../../../../src/harness/report/exploration/types.ts";
import { FAILED_EXPLORATION, FAILURE } from "../../../../support/exploration-reports.ts";

const PROGRESS: ExplorationProgress = {
  activities: ["Fetch: lost-response"],
  counts: { survived: 37, failed: 2, inconclusive: 0, "not-reached": 1, untried: 172 },
  failureCount: 1,
  elapsedMs: 75_000,
  remainingMs: 330_000,
  budgetMs: 600_000,
};
const TEXT = "40 of 212 points, 1 failure, about 6 min left; Fetch: lost-response";

function setUp(hasStatusLine: boolean) {
  const screen = { status: "", lines: [] as string[], result: "" };
  const terminal = {
    hasColor: false,
    printResult: ({ text }: { readonly text: string }) => void (screen.result = text),
    printDiagnostic: (line: string) => void screen.lines.push(line),
    showStatus: hasStatusLine ? (line: string) => void (screen.status = line) : null,
    showActivity: () => () => undefined,
  };
  return { screen, reporter: explorationReporter(terminal, "out/report.html") };
}

test("the status line has the counts and an estimate, and ends with the summary", async () => {
  const { screen, reporter } = setUp(true);
  reporter.onProgress!(PROGRESS);
  expect(screen).toMatchObject({ status: `holdfast: [1 min 15 s] ${TEXT}`, lines: [] });
  await reporter.onEnd!(FAILED_EXPLORATION);
  expect(screen.status).toBe("");
  expect(screen.result).toMatch(/^\nFailure 1: .*\nReport: out\/report.html\n.*\nFAILED: [^\n]*$/s);
});

test("the status line says when the budget will end first", () => {
  const { screen, reporter } = setUp(true);
  reporter.onProgress!({ ...PROGRESS, budgetMs: 100_000 });
  expect(screen.status).toContain("about 6 min left (budget: 30 s)");
});

test("without a status line, progress is printed every thirty seconds", () => {
  const { screen, reporter } = setUp(false);
  for (let elapsedMs = 0; elapsedMs < 80_000; elapsedMs += 1_000)
    reporter.onProgress!({ ...PROGRESS, elapsedMs });
  expect(screen.lines).toEqual([`holdfast: [30 s] ${TEXT}`, `holdfast: [1 min] ${TEXT}`]);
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
    String.raw`holdfast: [0 s] Failure 1: 12 acknowledged records lost (Produce to \u{1b}[2J)`,
    "holdfast: [0 s] Failure 1: 12 acknowledged records lost. Shrunk to 1 step; failed in 2 of 3 replays.",
    "  Replay: holdfast replay out/failures/1",
  ]);
});

test.for([
  ["broke", ["The application's last output:\n  No module named kafka"]],
  ["complete", []],
] as const)(
  "the application's output is shown only if it cannot be explored (%s)",
  async ([end, lines]) => {
    const { screen, reporter } = setUp(true);
    reporter.onRun!({ version: 1, steps: [] })!.onOutput!("No module named kafka\n", "stderr");
    await reporter.onEnd!({ ...FAILED_EXPLORATION, end });
    expect(screen.lines).toEqual(lines);
  },
);
