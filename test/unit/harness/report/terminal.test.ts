import { expect, test } from "vitest";
import type { RunProgress } from "../../../../src/harness/report/reporter.ts";
import { terminalReporter } from "../../../../src/harness/report/terminal.ts";
import { HOSTILE_SHOWN, hostileAudit } from "../../../support/audit-reports.ts";

const PROGRESS: RunProgress = {
  phase: "faults",
  waitingFor: null,
  step: { name: "lost-ack", index: 2, count: 7 },
  accepted: 1200,
  arrived: 1198,
  lag: null,
};
const TEXT = "faults, scenario 2 of 7 (lost-ack), 1,200 accepted, 1,198 arrived";

function setUp(hasStatusLine: boolean) {
  const screen = { status: "", lines: [] as string[], nowMs: 0 };
  const terminal = {
    hasColor: false,
    printResult: ({ text }: { text: string }) => void screen.lines.push(text),
    printDiagnostic: (line: string) => void screen.lines.push(line),
    showStatus: hasStatusLine ? (line: string) => void (screen.status = line) : null,
    showActivity: () => () => undefined,
  };
  return { screen, reporter: terminalReporter(terminal, "", { nowMs: () => screen.nowMs }) };
}

test("the status line makes way for the application's output until its line is complete", () => {
  const { screen, reporter } = setUp(true);
  reporter.onProgress!(PROGRESS);
  expect(screen.status).toBe(`holdfast: ${TEXT}`);
  reporter.onOutput!("Connecting...", "stdout");
  reporter.onProgress!(PROGRESS);
  expect(screen.status).toBe("");
  reporter.onOutput!(" done\n", "stdout");
  reporter.onProgress!(PROGRESS);
  expect(screen).toMatchObject({ status: `holdfast: ${TEXT}`, lines: [] });
});

test("without a status line, progress is printed every ten seconds", () => {
  const { screen, reporter } = setUp(false);
  for (; screen.nowMs < 25_000; screen.nowMs += 500) reporter.onProgress!(PROGRESS);
  expect(screen.lines).toEqual([`holdfast: [10.0 s] ${TEXT}`, `holdfast: [20.0 s] ${TEXT}`]);
});

test("the baseline's progress names what it waits for", () => {
  const { screen, reporter } = setUp(true);
  const waitingFor = "the application to start";
  reporter.onProgress!({ ...PROGRESS, phase: "baseline", step: null, waitingFor });
  expect(screen.status).toContain("baseline, waiting for the application to start, ");
});

test("the result shows control characters as escapes, also in the command for a replay", async () => {
  const { screen, reporter } = setUp(true);
  const [report, run] = hostileAudit();
  await reporter.onEnd!({ ...report, run });
  expect(screen.lines[0]).toContain(`Replay: ${HOSTILE_SHOWN}\n`);
  expect(screen.lines[0]).toMatch(/^[\n -~]+$/);
});
