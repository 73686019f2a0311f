import { expect, test } from "vitest";
import { formatScreen, type Summary } from "../../../../../src/audit/report/summary/layout.ts";
import { renderHtml } from "../../../../../src/audit/report/html/html.ts";
import { formatSummary, summaryOf } from "../../../../../src/audit/report/summary/summary.ts";
import type { Finding } from "../../../../../src/audit/report/model/types.ts";
import { withRunWarnings } from "../../../../../src/audit/report/findings/warnings.ts";
import { auditReport, DUPLICATED, LOST, RUN } from "../../../../support/audit-reports.ts";
import { failedExploration, FAILURE } from "../../../../support/exploration-reports.ts";
import { unwrapped } from "../../../../support/cli.ts";
import { Script } from "../../checks/support/script.ts";

const POINTERS = [
  ["Report", "out/report.html"],
  ["Replay", "holdfast replay out"],
] as const;
const many = <T>(count: number, itemOf: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, index) => itemOf(index));

const WORDY: Finding = {
  ...LOST,
  cause: `${"The cause is long. ".repeat(20)}See https://github.com/confluentinc/librdkafka/issues/5511.`,
  fix: { ...LOST.fix, text: `${"The fix is long. ".repeat(20)}Set acks=all.` },
  trace: {
    ...LOST.trace,
    steps: many(50, (timeMs) => ({ kind: "call", timeMs, text: "The step is long. ".repeat(10) })),
  },
};
const OTHER_CAUSES = (
  [
    "unclean-election",
    "reset-to-end",
    "dual-write",
    "committed-at-second-attempt",
    "dropped-after-late-write",
  ] as const
).map((causeCode) => ({ ...WORDY, causeCode, count: 1, cause: `Because of ${causeCode}.` }));

function screenOf(findings: readonly Finding[], warnings: readonly string[] = []): string {
  return formatScreen(
    summaryOf({ ...withRunWarnings(auditReport({ findings }), warnings), run: RUN }),
    POINTERS,
  );
}

test.for<[string, Summary, Finding]>([
  [
    "one cause in 500 partitions",
    summaryOf(auditReport({ findings: many(500, (partition) => ({ ...LOST, partition })) })),
    LOST,
  ],
  [
    "six long causes and 100 warnings",
    summaryOf(
      withRunWarnings(
        auditReport({ findings: [...OTHER_CAUSES, WORDY, DUPLICATED] }),
        many(100, (index) => `Process ${index} exited.`),
      ),
    ),
    WORDY,
  ],
  [
    "an exploration with 60 failures",
    summaryOf(
      failedExploration({
        failures: many(60, (index) => ({ ...FAILURE, number: index + 1, findings: [WORDY] })),
      }),
    ),
    WORDY,
  ],
])(
  "%s has the whole cause and fix on the screen, one trace, and the verdict last",
  ([, summary, main]) => {
    const screen = formatScreen(summary, POINTERS);
    const lines = screen.split("\n");
    expect(lines.filter(({ length }) => length > 120)).toEqual([]);
    expect(unwrapped(screen)).toContain(`Cause: ${main.cause} Trace of`);
    expect(unwrapped(screen)).toContain(`Fix: ${main.fix.text}`);
    expect(screen.match(/Trace of/g)).toHaveLength(1);
    expect(lines).toContain("Replay: holdfast replay out");
    expect(lines.at(-1)).toMatch(/^FAILED: /);
  },
);

test("every cause is named once, and the warnings beyond ten are counted", () => {
  const screen = screenOf(
    [WORDY, ...OTHER_CAUSES, ...OTHER_CAUSES],
    many(100, () => "Careful."),
  );
  expect(screen.match(/Because of \S+/g)).toEqual(OTHER_CAUSES.map(({ cause }) => cause));
  const [, omitted] = /has (\d+) more warnings/.exec(screen)!;
  expect(Number(omitted) + screen.split("Careful.").length - 1).toBe(100);
});

test.for([80, 120])("each error has its whole cause and fix in %d columns", (columns) => {
  const findings = [WORDY, ...OTHER_CAUSES];
  const screen = formatScreen(summaryOf(auditReport({ findings })), POINTERS, false, columns);
  expect(screen.split("\n").filter(({ length }) => length > columns)).toEqual([]);
  for (const { cause } of findings) expect(unwrapped(screen)).toContain(`Cause: ${cause}`);
  expect(unwrapped(screen).split(`Fix: ${WORDY.fix.text}`)).toHaveLength(findings.length + 1);
  expect(screen.match(/Fault: /g)).toHaveLength(findings.length);
});

test("a cause that the requests prove precedes a more frequent one that they only suggest", () => {
  const vague = {
    ...LOST,
    causeCode: "committed-without-output",
    cause: "Vague.",
    count: 99,
  } as const;
  expect(screenOf([vague, LOST]).match(/(?<=Cause: ).*/g)).toEqual([LOST.cause, "Vague."]);
});

test("a failed run says that it was interrupted", () => {
  const missing = { ...WORDY, kind: "missing", count: 20 } as const;
  const reason = "The run was interrupted by SIGINT.";
  const report = auditReport({
    findings: [missing],
    doubts: [{ code: "interrupted", reason, remedy: "Run it again." }],
  });
  const { conclusion } = summaryOf(report);
  expect(conclusion).toMatchObject({ label: "failed", notes: [reason] });
});

function lossOf(step: string, after: string, sinks = ["a"], process = "app"): Finding {
  return {
    ...LOST,
    kind: "missing",
    causeCode: "committed-after-error",
    count: 1,
    steps: [step],
    signatures: sinks.map((sink) => ({ principle: "output-first", process, sink, after })),
  };
}

test("one mistake is one error, with its steps, its most costly cause and one entry", () => {
  const screen = screenOf([
    lossOf("write-outage", "kafka"),
    lossOf("retrying/kill", "sigkill+kafka"),
    lossOf("stopping/dependency-error", "sigterm+dependency", ["a", "b"]),
    {
      ...lossOf("application-crash", "sigkill", ["b"]),
      count: 4,
      causeCode: "exited-after-commit",
      cause: "It exited.",
    },
  ]);
  expect(screen.match(/^error.*/gm)).toEqual(["error [missing]: 7 accepted records missing"]);
  expect(screen).toContain(
    "After: application-crash, write-outage, retrying/kill, stopping/dependency-error",
  );
  expect(screen).toContain("Cause: It exited.");
  expect(screen.match(/- \{.*/g)).toEqual([
    '- { principle: output-first, process: app, sink: [b, a], after: [sigkill, sigterm+dependency, kafka], reason: "" }',
  ]);
  expect(screen).toContain('reason: "" }\n  This entry may be incomplete');
});

test.for([
  ["sink", lossOf("lost-ack", "kafka", ["b"])],
  ["process", lossOf("lost-ack", "kafka", ["a"], "worker")],
  ["principle", { ...lossOf("lost-ack", "kafka"), causeCode: "dual-write" }],
] as const)("a loss with another %s is another error", ([, other]) => {
  expect(screenOf([lossOf("lost-ack", "kafka"), other]).match(/^error/gm)).toHaveLength(2);
});

test("a consumer has no count of the records that it has sent", () => {
  const totals = { clientIds: [], sent: 0, acknowledged: 0, stored: 0, delivered: 7 };
  expect(formatScreen(summaryOf(auditReport({ totals })), [])).toContain("Records: 7 delivered.");
});

test("without a report to point to, every cause and warning is shown in full", () => {
  const report = withRunWarnings(auditReport({ findings: [WORDY, ...OTHER_CAUSES] }), [
    `Careful. ${"The reason is long. ".repeat(10)}Do this instead.`,
  ]);
  const text = formatScreen(summaryOf(report), []);
  expect(text.match(/Fix: /g)).toHaveLength(1 + OTHER_CAUSES.length);
  expect(unwrapped(text)).toContain("Do this instead.");
  expect(text).toMatch(/\nFAILED: .*$/);
});

test("merged findings do not claim the cause of their example for all", async () => {
  const script = new Script();
  script.send(["a"], { result: "NOT_LEADER_OR_FOLLOWER" });
  script.send(["b", "c"], { result: "NOT_ENOUGH_REPLICAS" });
  script.wait(600_000);
  script.send(["d"]);
  const failed = await script.audit({ failOn: ["abandoned"] });
  for (const render of [formatSummary, renderHtml])
    expect(unwrapped(render(failed))).toContain("That describes 1 of the 2 cases");
  const warnings = failed.findings.map((each) => ({ ...each, severity: "warning" as const }));
  expect(screenOf(warnings)).toMatch(/^warning \[abandoned\]: 3 records [^.]*\.$/m);
  expect(screenOf([LOST, { ...LOST, partition: 1 }])).not.toContain("That describes");
});

test.for([formatSummary, renderHtml])("a failure suggests an upgrade once (%#)", (render) => {
  const textOf = (findings: Finding[]) => unwrapped(render(auditReport({ findings })));
  expect(textOf([LOST, ...OTHER_CAUSES]).match(/newest release/g)).toHaveLength(1);
  expect(textOf([DUPLICATED])).not.toContain("newest release");
});
