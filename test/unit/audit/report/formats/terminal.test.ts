import { expect, test } from "vitest";
import type { RunProgress } from "../../../../../src/audit/report/model/reporter.ts";
import { terminalReporter } from "../../../../../src/audit/report/formats/terminal.ts";
import type { Step } from "../../../../../src/audit/report/model/types.ts";
import { BUILT_IN_SCENARIOS } from "../../../../../src/faults/scenarios/built-in.ts";
import { titleOfStep } from "../../../../../src/audit/report/summary/steps.ts";
import { withCount, withRunWarnings } from "../../../../../src/audit/report/findings/warnings.ts";
import {
  auditReport,
  HOSTILE_SHOWN,
  hostileAudit,
  LOST,
  RUN,
} from "../../../../support/audit-reports.ts";

const PROGRESS: RunProgress = {
  phase: "faults",
  waitingFor: null,
  step: { name: "lost-ack", number: 2 },
  stepCount: 7,
  remainingMs: 100_000,
  accepted: 1200,
  arrived: 1198,
  lag: null,
};
const ROW = "2/7  A write's acknowledgement is lost                   about 2 min left";
const COUNTS = "1,200 accepted, 1,198 arrived";

function stepOf(name: string, changes: Partial<Step> = {}): Step {
  const facts = { number: 1, name, aim: "", startMs: 0, durationMs: 1_300 };
  return { ...facts, title: titleOfStep(name), result: "passed", note: "", ...changes };
}
const LATE = stepOf("application-crash", { result: "undecided", note: "5 records not there yet" });

/** Without columns, the terminal is a log. */
function setUp(columns: number | null, isVerbose = false) {
  const screen = { status: "", lines: [] as string[], nowMs: 0 };
  const terminal = {
    hasColor: false,
    printResult: ({ text }: { text: string }) => void screen.lines.push(text),
    printDiagnostic: (text: string) => void screen.lines.push(...text.split("\n")),
    liveColumns: () => columns,
    showStatus: (text: string) => void (screen.status = text),
    showActivity: () => () => undefined,
  };
  const clock = { nowMs: () => screen.nowMs };
  return {
    screen,
    reporter: terminalReporter(terminal, { htmlPath: "", isVerbose }, clock),
  };
}

test("a step is one line in a log, and its note goes below it in a narrow terminal", () => {
  const row = "  ?  1/24  Killed while output is unacknowledged      application-crash   1.3 s";
  const log = setUp(null);
  const narrow = setUp(80);
  for (const { reporter } of [log, narrow]) reporter.onStepResult!(LATE, 24);
  expect(log.screen.lines).toEqual([`${row}  5 records not there yet`]);
  expect(narrow.screen.lines).toEqual([row, "           5 records not there yet"]);
});

test("each default step has a title, and fits on a line of 80 columns", () => {
  const { screen, reporter } = setUp(80);
  const names = [...BUILT_IN_SCENARIOS].flatMap(([name, { isDefault }]) => (isDefault ? name : []));
  for (const name of names) reporter.onStepResult!(stepOf(name), 24);
  expect(names.filter((name) => titleOfStep(name) === name)).toEqual([]);
  expect(screen.lines.filter((line) => !/^(?=.{79}$) {2}✓.* {2}\S+ +1.3 s$/.test(line))).toEqual(
    [],
  );
});

test("nothing is cut off in a terminal that is too narrow for a step", () => {
  const { screen, reporter } = setUp(40);
  reporter.onStepResult!(LATE, 24);
  expect(screen.lines.filter((line) => line.length > 40)).toEqual([]);
  expect(screen.lines.join(" ").replaceAll(/ +/g, " ")).toBe(
    ` ? 1/24 ${LATE.title} application-crash 1.3 s ${LATE.note}`,
  );
});

test("a step that repeats a scenario names its aim", () => {
  const { screen, reporter } = setUp(null);
  for (const [index, aim] of ["at DB", "at MAIL"].entries())
    reporter.onStepResult!(stepOf("dependency-error", { number: index + 1, aim }), 2);
  expect(screen.lines).toEqual([expect.stringMatching(/ s$/), expect.stringMatching(/ at MAIL$/)]);
});

test("the end of a run repeats the steps whose marks the audit has changed, and counts all", async () => {
  const { screen, reporter } = setUp(null);
  const failed = { result: "failed", note: "1 record duplicated" } as const;
  const pairs: [Step, Partial<Step>][] = [
    [LATE, { result: "passed", note: "" }],
    [{ ...LATE, number: 2 }, failed],
    [stepOf("lost-ack", { number: 3 }), failed],
    [stepOf("revocation", { number: 4, result: "missed" }), {}],
    [{ ...LATE, number: 5 }, {}],
  ];
  for (const [step] of pairs) reporter.onStepResult!(step, 5);
  const steps = pairs.map(([step, changes]) => ({ ...step, ...changes }));
  await reporter.onEnd!({ ...auditReport({ findings: [LOST] }), run: RUN, steps });
  expect(screen.lines.slice(5, -1)).toEqual([
    "",
    "The audit has changed these results:",
    expect.stringMatching(/^ {2}✓ +1\/5 .* no finding is blamed on this step$/),
    expect.stringMatching(/^ {2}✗ +2\/5 .* 1 record duplicated$/),
    expect.stringMatching(/^ {2}✗ +3\/5 .* 1 record duplicated$/),
    "",
    "Steps: 1 passed, 2 failed, 1 undecided, 1 did not hit",
  ]);
});

test("a run that fails although every step has passed says so", async () => {
  const { screen, reporter } = setUp(null);
  await reporter.onEnd!({
    ...auditReport({ findings: [LOST] }),
    run: RUN,
    steps: [stepOf("lost-ack")],
  });
  expect(screen.lines).toContain("Steps: 1 passed. The harm is not blamed on any step.");
});

test("a corrected step of a run that has stopped early keeps the number of all steps", async () => {
  const { screen, reporter } = setUp(null);
  reporter.onStepResult!(LATE, 3);
  const steps = [{ ...LATE, result: "failed" } as const];
  const earlyEnd = { cause: "bail", unplayedSteps: ["lost-ack", "revocation"] } as const;
  await reporter.onEnd!({ ...auditReport({ findings: [LOST], steps, earlyEnd }), run: RUN });
  expect(screen.lines).toContainEqual(expect.stringMatching(/^ {2}✗ +1\/3 /));
});

test("a likely finding has its cause and its fix, and says how long the run will wait", () => {
  const { screen, reporter } = setUp(80);
  const audited = LOST;
  const awaited = { inputs: [7], timeoutMs: 90_000 };
  reporter.onLikelyFinding!({ kind: "missing", count: 1, steps: ["lost-ack"], awaited }, audited);
  expect(screen.lines.filter((line) => line.length > 80)).toEqual([]);
  const text = screen.lines.join(" ").replaceAll(/ +/g, " ");
  expect(text).toContain(
    `1 accepted record missing after lost-ack Cause: ${audited.cause} Fix: ${audited.fix.text}`,
  );
  expect(text).toContain("waits up to 90 s for them (--recovery-timeout)");
});

test("the status makes way for the application's output until its line is complete", () => {
  const { screen, reporter } = setUp(80, true);
  reporter.onProgress!(PROGRESS);
  expect(screen.status).toBe(`  ⠋   ${ROW}\n           ${COUNTS}`);
  reporter.onOutput!("Connecting...", "stdout");
  reporter.onProgress!(PROGRESS);
  expect(screen.status).toBe("");
  reporter.onOutput!(" done\n", "stdout");
  reporter.onProgress!(PROGRESS);
  expect(screen).toMatchObject({ status: `  ⠙   ${ROW}\n           ${COUNTS}`, lines: [] });
});

test("a log gets the status after thirty seconds of silence", () => {
  const { screen, reporter } = setUp(null);
  for (; screen.nowMs < 65_000; screen.nowMs += 500) reporter.onProgress!(PROGRESS);
  expect(screen.lines).toEqual([`  …   ${ROW}  ${COUNTS}`, `  …   ${ROW}  ${COUNTS}`]);
});

test("between steps, the status names what the run waits for", () => {
  const { screen, reporter } = setUp(80);
  const waitingFor = "the application to start";
  reporter.onProgress!({ ...PROGRESS, phase: "baseline", step: null, waitingFor });
  expect(screen.status).toContain("Waiting for the application to start");
});

test("the result shows control characters as escapes, also in the command for a replay", async () => {
  const { screen, reporter } = setUp(80);
  const { run, ...report } = hostileAudit();
  await reporter.onEnd!({ ...report, run });
  expect(screen.lines[0]).toContain(`Replay: ${HOSTILE_SHOWN}\n`);
  expect(screen.lines[0]).toMatch(/^[\n -~]+$/);
});

test("what a step does is printed only if verbose, and a warning is printed once", () => {
  const { screen, reporter } = setUp(null);
  reporter.onStepEnd!({ name: "leader-crash", metTraffic: true, steps: ["Node 1 crashed."] });
  for (let count = 0; count < 4; count++) reporter.onWarning!("The process exited.");
  expect(screen.lines).toEqual(["The process exited."]);
});

test("each part counts time from the start of its own application", () => {
  const { screen, reporter } = setUp(null, true);
  const part = reporter.onRun!({ job: 2, scenarios: ["lost-ack"] })!;
  screen.nowMs = 9000;
  part.onBegin!({ seed: 1, bootstrapServers: "" });
  screen.nowMs = 12_000;
  part.onStepEnd!({ name: "leader-crash", metTraffic: true, steps: ["Node 1 crashed."] });
  expect(screen.lines.at(-1)).toBe("[3.0 s] Part 2: leader-crash: Node 1 crashed.");
});

test("the summary does not repeat a warning that was printed during the run", async () => {
  const { screen, reporter } = setUp(null);
  reporter.onWarning!("The process exited.");
  const warnings = [withCount("The process exited.", 2), "An option was left out."];
  await reporter.onEnd!({ ...withRunWarnings(auditReport({}), warnings), run: RUN });
  expect(screen.lines.join("\n").match(/^warning.*/gm)).toEqual([
    "warning: An option was left out.",
  ]);
});
