import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { stripVTControlCharacters } from "node:util";
import { describe, expect, onTestFinished, test } from "vitest";
import { writeReports } from "../../../../src/audit/report/formats/files.ts";
import { renderHtml } from "../../../../src/audit/report/html/html.ts";
import { renderJunit } from "../../../../src/audit/report/formats/junit.ts";
import { markup, prose } from "../../../../src/audit/report/text/markup.ts";
import { formatSummary } from "../../../../src/audit/report/summary/summary.ts";
import { withRunWarnings } from "../../../../src/audit/report/findings/warnings.ts";
import {
  auditReport,
  DUPLICATED,
  HOSTILE_SHOWN,
  hostileAudit,
  LOST,
  RUN,
} from "../../../support/audit-reports.ts";
import { unwrapped } from "../../../support/cli.ts";

const FAILING = auditReport({ findings: [LOST, DUPLICATED] });
const INCONCLUSIVE = auditReport({
  doubts: [{ reason: "The ledger of node 2 is unreadable.", remedy: "Audit again." }],
});
const BROKEN = auditReport({
  doubts: [{ code: "run-broke", reason: "The command never connected.", remedy: "Run it again." }],
});
const IDLE = { clientIds: [], sent: 0, acknowledged: 0, stored: 0, delivered: 0 };

describe("the summary", () => {
  test("gives the verdict, then each finding with its cause and fix", () => {
    expect(formatSummary({ ...FAILING, run: RUN })).toMatchInlineSnapshot(`
      "FAILED: 12 acknowledged records lost
        Records: 1,010 sent, 1,000 acknowledged, 989 stored. 1 fault in 10.0 s on Holdfast, profile durable, seed 7.

      error [lost]: 12 acknowledged records lost
        Found: 12 acknowledged records are missing from orders-0.
        Where: orders-0; client checkout
        Fault: Node 1 was killed (at 4.0 s, scenario unreplicated-tail)
        Cause: With acks=1 the leader acknowledged records that no follower had.
        Trace of the record at offset 300 of orders-0:
             3.500 s  Node 1 acknowledged it at offset 300.
          In the end  orders-0 does not have it.
        The application printed:
             4.100 s  application: Connection closed
        Fix: Set acks=all on the producer. If your code does this already, try the client library's newest release.

      warning [duplicated]: 1 record duplicated
        Cause: The producer retried without idempotence.
        The application printed:
             4.100 s  application: Connection closed
        Fix: Set enable.idempotence=true."
    `);
  });

  test.each([
    [
      "PASSED: Every accepted record arrived (end to end)",
      auditReport({ scope: "end-to-end" }),
      RUN,
    ],
    ["PASSED: No acknowledged record lost (at the brokers only)", auditReport(), RUN],
    [
      "PASSED: No record was produced or consumed (at the brokers only)",
      auditReport({ totals: IDLE }),
      undefined,
    ],
    [
      "PASSED: No acknowledged record lost (at the brokers only), but with 1 record duplicated",
      auditReport({ findings: [DUPLICATED] }),
      RUN,
    ],
    [
      "FAILED: 24 acknowledged records lost",
      auditReport({ findings: [LOST, LOST], doubts: BROKEN.doubts }),
      RUN,
    ],
    ["BROKEN: The command never connected", BROKEN, RUN],
    ["INCONCLUSIVE: Data loss is neither shown nor ruled out", INCONCLUSIVE, RUN],
  ])("opens with %s", (verdict, report, run) => {
    expect(formatSummary({ ...report, run }).split("\n")[0]).toBe(verdict);
  });

  test("stays short however many findings there are", () => {
    const findings = Array.from({ length: 500 }, (_, partition) => ({ ...LOST, partition }));
    const summary = formatSummary(auditReport({ findings }));
    expect(summary).toContain("orders-2 and 497 more");
    expect(summary.split("\n").length).toBeLessThan(40);
  });

  test("keeps the finding's fault, and the record's steps around it, in a long trace", () => {
    const steps = Array.from({ length: 24 }, (_, index) => ({
      kind: [7, 11, 12].includes(index) ? ("fault" as const) : ("call" as const),
      timeMs: LOST.fault!.startMs + index - 12,
      text: `Step ${index}`,
    }));
    const findings = [{ ...LOST, trace: { ...LOST.trace, steps } }];
    const shown = formatSummary(auditReport({ findings })).match(/(?<=Step )\d+|\(\d+ more/g);
    expect(shown?.join(" ")).toBe("0 1 2 3 4 (5 more 10 11 12 13 (5 more 19 20 21 22 23");
  });

  test("adds only colors when colors are on", () => {
    const colored = formatSummary(FAILING, { color: true });
    expect(colored).not.toBe(formatSummary(FAILING));
    expect(stripVTControlCharacters(colored)).toBe(formatSummary(FAILING));
  });

  test("shows control characters from a client as escapes", () => {
    const summary = formatSummary(hostileAudit());
    expect(unwrapped(summary)).toContain(`client ${HOSTILE_SHOWN}`);
    expect(summary).toMatch(/^[\n -~]+$/);
  });
});

test.each([
  ["summary", formatSummary],
  ["HTML page", renderHtml],
  ["JUnit file", renderJunit],
])("the %s shows remedies, warnings and the options that widen a pass", (_name, render) => {
  const text = render(withRunWarnings(INCONCLUSIVE, ["The service was restarted."]));
  expect(text).toContain("Audit again.");
  expect(text).toContain("The service was restarted.");
  expect(render(auditReport())).toContain("--expect");
  expect(render(auditReport({ scope: "end-to-end" }))).not.toContain("--expect");
});

describe("the JUnit file", () => {
  const failedCases = (xml: string) =>
    [...xml.matchAll(/name="([^"]*)">\s*<(?:failure|error)/g)].map(([, name]) => name);

  test.each([
    ["no test case for a warning", auditReport({ findings: [DUPLICATED] }), RUN, []],
    ["the test case of an error's kind", FAILING, undefined, ["no lost records"]],
    ["a test case for an inconclusive audit", INCONCLUSIVE, RUN, ["the audit is conclusive"]],
    [
      "a test case for a failed run",
      BROKEN,
      RUN,
      ["the application ran", "the audit is conclusive"],
    ],
  ])("fails %s", (_name, report, run, expected) => {
    const xml = renderJunit({ ...report, run });
    expect(failedCases(xml)).toEqual(expected);
    const count = (element: string) => xml.split(`<${element} `).length - 1;
    expect(xml).toContain(
      `tests="${count("testcase")}" failures="${count("failure")}" errors="${count("error")}"`,
    );
  });

  test("has a test case for each step, with its time and a name of its own", () => {
    const step = {
      number: 1,
      name: "lost-ack",
      aim: "",
      title: "Lost",
      startMs: 0,
      durationMs: 1250,
    };
    const steps = [
      { ...step, result: "passed", note: "" },
      { ...step, result: "failed", note: "1 record lost" },
      { ...step, aim: "to invoices", result: "missed", note: "no request" },
    ] as const;
    expect(renderJunit({ ...FAILING, steps }).replaceAll(/\n */g, "")).toMatch(
      /name="lost-ack" time="1.250"><system-out>.*name="lost-ack #2" time="1.250"><failure message="1 record lost">.*name="lost-ack to invoices" time="1.250"><skipped /,
    );
  });

  test("contains no markup and no invalid character from a client", () => {
    const xml = renderJunit(hostileAudit());
    expect(xml).toMatch(/^[\n -~]+$/);
    expect(xml).not.toMatch(/<img|]]>|&amp;/);
  });
});

describe("the HTML page", () => {
  test("contains no markup from a client", () => {
    expect(renderHtml(hostileAudit())).not.toContain("<img");
  });

  test("places a node's roles and the lost offsets on the time axis", () => {
    const page = renderHtml(FAILING);
    const lane = page.slice(page.indexOf("<b>Node 1</b>"), page.indexOf("<b>Node 2</b>"));
    const bars = [...lane.matchAll(/class="bar-(?!fault)(\S+)" x="(\d+)\S+ width="(\d+)/g)];
    expect(bars.map((bar) => bar.slice(1).join(" "))).toEqual([
      "leader 0 40",
      "offline 40 5",
      "out-of-sync 45 35",
      "in-sync 80 20",
    ]);
    expect(page).toMatch(
      /"bar-finding" x="35.00%" width="4.00%".*>orders-0: offsets 300-310, 315</,
    );
  });

  test("draws a loss at the commit that made it final", () => {
    const commit = { kind: "commit", timeMs: LOST.originMs + 9000, text: "" } as const;
    const trace = { ...LOST.trace, steps: [...LOST.trace.steps, commit] };
    const page = renderHtml({ ...FAILING, findings: [{ ...LOST, kind: "missing", trace }] });
    expect(page).toContain('"bar-finding" x="90.00%"');
  });

  test.for([
    "acks=-1",
    "fromBeginning=true",
    "Producer.RequiredAcks=sarama.WaitForAll",
    "kgo.ConsumeResetOffset=kgo.NewOffset().AtStart()",
    'mode="committed"',
  ])("sets all of %s as code", (config) => {
    expect(markup`${prose(`Set ${config}. Run it.`)}`).toEqual(
      markup`Set <code>${config}</code>. Run it.`,
    );
  });

  test("includes the license of uPlot", () => {
    expect(renderHtml(FAILING)).toMatch(/Copyright \(c\) \d+ Leon Sorokin\s+Permission is hereby/);
  });
});

test("writeReports creates the directory, and report.json of a failed run is not ok", async () => {
  const parent = await mkdtemp(join(tmpdir(), "holdfast-report-"));
  onTestFinished(() => rm(parent, { recursive: true }));
  const report = BROKEN;
  const paths = await writeReports(join(parent, "a", "b"), { ...report, run: RUN });
  expect(JSON.parse(await readFile(paths.json, "utf8"))).toEqual({
    ...report,
    verdict: "inconclusive",
    ok: false,
    run: RUN,
  });
  expect(await readFile(paths.junit, "utf8")).toBe(renderJunit({ ...report, run: RUN }));
  expect(await readFile(paths.html, "utf8")).toBe(renderHtml({ ...report, run: RUN }));
});
