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

function setUp(hasStatusLine: boolean, isVerbose = false) {
  const screen = { status: "", lines: [] as string[], nowMs: 0 };
  const terminal = {
    hasColor: false,
    redact: (text: string) => text.replaceAll("hunter2", "[hidden]"),
    printResult: ({ text }: { text: string }) => void screen.lines.push(text),
    printDiagnostic: (line: string) => void screen.lines.push(line),
    showStatus: hasStatusLine ? (line: string) => void (screen.status = line) : null,
    showActivity: () => () => undefined,
  };
  return {
    screen,
    reporter: terminalReporter(
      terminal,
      { htmlPath: "", isVerbose },
      { nowMs: () => screen.nowMs },
    ),
  };
}

test("the status line makes way for the application's output until its line is complete", () => {
  const { screen, reporter } = setUp(true, true);
  reporter.onProgress!(PROGRESS);
  expect(screen.status).toBe(`holdfast: ${TEXT}`);
  reporter.onOutput!("Connecting...", "stdout");
  reporter.onProgress!(PROGRESS);
  expect(screen.status).toBe("");
  reporter.onOutput!(" done\n", "stdout");
  reporter.onProgress!(PROGRESS);
  expect(screen).toMatchObject({ status: `holdfast: ${TEXT}`, lines: [] });
});

test("without a status line, progress is printed after thirty seconds of silence", () => {
  const { screen, reporter } = setUp(false);
  for (; screen.nowMs < 65_000; screen.nowMs += 500) reporter.onProgress!(PROGRESS);
  expect(screen.lines).toEqual([`holdfast: [30.0 s] ${TEXT}`, `holdfast: [60.0 s] ${TEXT}`]);
});

test("the baseline's progress names what it waits for", () => {
  const { screen, reporter } = setUp(true);
  const waitingFor = "the application to start";
  reporter.onProgress!({ ...PROGRESS, phase: "baseline", step: null, waitingFor });
  expect(screen.status).toContain("baseline, waiting for the application to start, ");
});

test("the result shows control characters as escapes, also in the command for a replay", async () => {
  const { screen, reporter } = setUp(true);
  const { run, ...report } = hostileAudit();
  await reporter.onEnd!({ ...report, run });
  expect(screen.lines[0]).toContain(`Replay: ${HOSTILE_SHOWN}\n`);
  expect(screen.lines[0]).toMatch(/^[\n -~]+$/);
});

test("a scenario takes one line, and a warning is printed once", () => {
  const { screen, reporter } = setUp(false);
  const steps = Array.from({ length: 20 }, () => "Node 1 crashed.");
  reporter.onStepEnd!({ name: "leader-crash", metTraffic: true, steps });
  for (let count = 0; count < 4; count++) reporter.onWarning!("The process exited.");
  expect(screen.lines).toEqual([
    expect.stringMatching(/^(?=.{100,120}$).* leader-crash: Node 1 crashed\..*\.{3}$/),
    "holdfast: [0.0 s] The process exited.",
  ]);
});

test("each part counts time from the start of its own application", () => {
  const { screen, reporter } = setUp(false);
  const part = reporter.onRun!({ job: 2, scenarios: ["lost-ack"] })!;
  screen.nowMs = 9000;
  part.onBegin!({ seed: 1, bootstrapServers: "" });
  screen.nowMs = 12_000;
  part.onWarning!("The process exited.");
  expect(screen.lines.at(-1)).toBe("holdfast: [3.0 s] part 2: The process exited.");
});
