import { mkdtemp, readdir, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { writeReports } from "../../../../../src/audit/report/formats/files.ts";
import { renderHtml } from "../../../../../src/audit/report/html/html.ts";
import { renderJunit } from "../../../../../src/audit/report/formats/junit.ts";
import { formatSummary } from "../../../../../src/audit/report/summary/summary.ts";
import { HOSTILE_SHOWN, poison, RUN } from "../../../../support/audit-reports.ts";
import {
  FAILED_EXPLORATION,
  failedExploration,
  FAILURE,
  PASSED_EXPLORATION,
} from "../../../../support/exploration-reports.ts";

const FAILED_WITHOUT_FAULTS = failedExploration({
  end: "failed-without-faults",
  points: [],
  failures: [{ ...FAILURE, plan: { version: 1, steps: [] }, events: [], points: [] }],
});

describe("the summary", () => {
  test("gives the verdict, then each failure with its plan, trace, fix and replay command", () => {
    expect(formatSummary(FAILED_EXPLORATION)).toMatchInlineSnapshot(`
      "FAILED: 12 acknowledged records lost
        The budget ran out, so there may be failures that it has not found.
        Points: 2 survived, 1 failed, 1 inconclusive, 1 not reached, 1 untried. 9 runs at depth 2 (single faults and pairs).
        Records (all runs): 1,010 sent, 1,000 acknowledged, 989 stored. 1 fault in 125.0 s on Holdfast, profile durable, seed
        7.

      error [lost]: 12 acknowledged records lost (failure 1)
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
        Points: Scenario: unreplicated-tail
        Plan: Shrunk to 1 step; failed in 2 of 3 replays
          1. Node 1 was killed.
        Replay: holdfast replay out/failures/1

      doubt: 1 point is untried.
        Remedy: Raise --budget.

      warning: Resumed an earlier exploration."
    `);
  });

  test("of a pass states what the pass does not cover", () => {
    const shard = { index: 2, count: 4 };
    expect(formatSummary({ ...PASSED_EXPLORATION, scope: "brokers", run: { ...RUN, shard } }))
      .toMatchInlineSnapshot(`
        "PASSED: No acknowledged record lost (at the brokers only)
          This is shard 2 of 4. Combine all of them with holdfast merge.
          1 point was not reached, because the application did not send the request, or the scenario had nothing to test.
          Faults hit: Kafka. No faults on: the process and other services, such as a database.
          To check end to end, give holdfast explore the application's input with --feed or --accepted, and its output with
          --expect.
          Longest outage: 3.0 s of one broker.
          Points: 2 survived, 1 not reached. 9 runs at depth 2 (single faults and pairs).
          Records (all runs): 1,010 sent, 1,000 acknowledged, 989 stored. 1 fault in 125.0 s on Holdfast, profile durable, seed
          7."
      `);
  });

  test("says if no fault is needed", () => {
    expect(formatSummary(FAILED_WITHOUT_FAULTS)).toContain("does not pass even without faults");
  });

  test("marks a failure that has not recurred as rare", () => {
    const failures = [{ ...FAILURE, isRare: true, replays: { count: 3, failed: 0 } }];
    expect(formatSummary(failedExploration({ failures }))).toMatch(/^FAILED.*Plan: Rare: /s);
  });

  test("does not call a plan minimal before it has been shrunk", () => {
    const failures = [{ ...FAILURE, isShrunk: false, replays: { count: 0, failed: 0 } }];
    expect(formatSummary(failedExploration({ failures }))).toContain(
      "Plan: 1 step, not shrunk; not replayed",
    );
  });

  test("lets no text add a line or control the terminal", () => {
    const text = formatSummary(poison(FAILED_EXPLORATION));
    expect(text).toContain(HOSTILE_SHOWN);
    expect(text.replaceAll("\n", "")).not.toMatch(/\p{Cc}/u);
    // This follows the line break in the hostile text.
    expect(text).not.toMatch(/^\\u\{0\}/m);
  });
});

describe("the HTML page", () => {
  const html = renderHtml(FAILED_EXPLORATION);

  test("links a failed cell to its failure, and the failure to its own report", () => {
    expect(html).toMatch(/<a class="cell is-failed"[^>]* href="#failure-1">✕ unreplicated-tail</);
    expect(html.match(/id="failure-1"/g)).toHaveLength(1);
    expect(html).toContain('href="failures/1/report.html"');
  });

  test("keeps pairs out of the map of single faults", () => {
    const subjects = html
      .split("<h2>Pairs of faults</h2>")
      .map((part) => Array.from(part.matchAll(/class="name">([^<]*)/g), ([, name]) => name));
    expect(subjects).toEqual([
      ["Produce to orders", "Scenario"],
      ["Metadata after Produce: lost-response"],
    ]);
  });

  test.for(["javascript:alert(1)", "//example.com"])("keeps a link to %s relative", (directory) => {
    const page = renderHtml(
      failedExploration({
        failures: [{ ...FAILURE, directory }],
      }),
    );
    expect(page).toMatch(/href="[\w%().]+\/report.html"/);
  });
});

describe("the JUnit file", () => {
  test("has a test case for each point, and skips those without a result", () => {
    const xml = renderJunit(FAILED_EXPLORATION);
    expect(xml).toContain('failures="2" errors="1" time="125.000" skipped="3"');
    expect(xml).toMatch(/name="Scenario: unreplicated-tail">\s+<failure message="12 acknowledged/);
  });

  test("fails for an application that fails without faults", () => {
    expect(renderJunit(FAILED_WITHOUT_FAULTS)).toMatch(/name="no lost records">\s+<failure/);
  });
});

test.for([renderHtml, renderJunit])("format %# escapes all text", (render) => {
  const text = render(poison(FAILED_EXPLORATION));
  expect(text).toContain("&#60;img");
  expect(text).not.toContain("<img");
  expect(text).not.toContain("\u001B");
});

test("concurrent writes leave four complete files", async () => {
  const parent = await mkdtemp(join(tmpdir(), "holdfast-exploration-"));
  onTestFinished(() => rm(parent, { recursive: true }));
  const directory = join(parent, "new");
  const reports = [FAILED_EXPLORATION, PASSED_EXPLORATION];
  await Promise.all(reports.map((report) => writeReports(directory, report)));
  expect((await readdir(directory)).sort()).toEqual([
    "junit.xml",
    "report.html",
    "report.json",
    "report.md",
  ]);
  expect(reports).toContainEqual(
    JSON.parse(await readFile(join(directory, "report.json"), "utf8")),
  );
});
