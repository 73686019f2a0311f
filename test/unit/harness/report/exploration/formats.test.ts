import { mkdtemp, readdir, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { writeExplorationReports } from "../../../../../src/harness/report/exploration/files.ts";
import { renderExplorationHtml } from "../../../../../src/harness/report/exploration/html.ts";
import { renderExplorationJunit } from "../../../../../src/harness/report/exploration/junit.ts";
import { formatExploration } from "../../../../../src/harness/report/exploration/summary.ts";
import type { ExplorationReport } from "../../../../../src/harness/report/exploration/types.ts";
import { HOSTILE_SHOWN, poison } from "../../../../support/audit-reports.ts";
import {
  FAILED_EXPLORATION,
  FAILURE,
  PASSED_EXPLORATION,
} from "../../../../support/exploration-reports.ts";

const FAILED_WITHOUT_FAULTS: ExplorationReport = {
  ...FAILED_EXPLORATION,
  end: "failed-without-faults",
  doubts: [],
  points: [],
  failures: [{ ...FAILURE, plan: { version: 1, steps: [] }, events: [], points: [] }],
};
const UNFINISHED = { ...FAILED_EXPLORATION, verdict: "inconclusive", failures: [] } as const;

describe("the summary", () => {
  test("gives the verdict, then each failure with its plan, trace, fix and replay command", () => {
    expect(formatExploration(FAILED_EXPLORATION)).toMatchInlineSnapshot(`
      "FAILED: 1 failure at 1 of 4 fault points tried
        The budget ran out, so there may be more failures.
        Points: 2 survived, 1 failed, 1 inconclusive, 1 not reached, 1 untried
        9 runs in 2 min 5 s on Holdfast, depth 2 (single faults and pairs)

      Failure 1: 12 acknowledged records lost
        Plan: Shrunk to 1 step; failed in 2 of 3 replays
          1. Node 1 was killed.
        Points: Scenario: unreplicated-tail
        Cause: With acks=1 the leader acknowledged records that no follower had.
        Trace of the record at offset 300 of orders-0:
             0.000 s  Node 1 acknowledged it at offset 300.
             0.600 s  application (stderr): Connection closed
          In the end  orders-0 does not have it.
        Fix: Set acks=all on the producer.
        Replay: holdfast replay out/failures/1

      doubt: 1 point is untried.
        Remedy: Raise --budget.

      warning: Resumed an earlier exploration."
    `);
  });

  test("of a pass states what the pass does not cover", () => {
    const shard = { index: 2, count: 4 };
    expect(formatExploration({ ...PASSED_EXPLORATION, scope: "brokers", depth: 1, shard }))
      .toMatchInlineSnapshot(`
        "PASSED: No acknowledged record lost at 2 fault points (at the brokers only)
          1 point was not reached, because the application did not send the request, or the scenario had nothing to test.
          This is one shard. Combine all of them with holdfast merge.
          To check end to end, give holdfast explore the application's input with --feed or --accepted, and its output with
          --expect.
          Points: 2 survived, 1 not reached
          9 runs in 2 min 5 s on Holdfast, depth 1 (single faults), shard 2 of 4"
      `);
  });

  test.for<[string, ExplorationReport]>([
    ["PASSED: Every accepted record arrived at 2 fault points (end to end)", PASSED_EXPLORATION],
    ["INCONCLUSIVE: The budget ran out, with 1 of 6 fault points untried", UNFINISHED],
    ["BROKEN: The application could not be run", { ...UNFINISHED, end: "broke", points: [] }],
    [
      "FAILED: The application fails without any fault: 12 acknowledged records lost",
      FAILED_WITHOUT_FAULTS,
    ],
  ])("starts with %s", ([headline, report]) => {
    expect(formatExploration(report).split("\n")[0]).toBe(headline);
  });

  test("does not call a plan minimal before it has been shrunk", () => {
    const failures = [{ ...FAILURE, isShrunk: false, replays: { count: 0, failed: 0 } }];
    expect(formatExploration({ ...FAILED_EXPLORATION, failures })).toContain(
      "Plan: 1 step, not shrunk; not replayed",
    );
  });

  test("lets no text add a line or control the terminal", () => {
    const text = formatExploration(poison(FAILED_EXPLORATION));
    expect(text).toContain(HOSTILE_SHOWN);
    expect(text.replaceAll("\n", "")).not.toMatch(/\p{Cc}/u);
    // This follows the line break in the hostile text.
    expect(text).not.toMatch(/^\\u\{0\}/m);
  });
});

describe("the HTML page", () => {
  const html = renderExplorationHtml(FAILED_EXPLORATION);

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
    const page = renderExplorationHtml({
      ...FAILED_EXPLORATION,
      failures: [{ ...FAILURE, directory }],
    });
    expect(page).toMatch(/href="[\w%().]+\/report.html"/);
  });
});

describe("the JUnit file", () => {
  test("has a test case for each point, and skips those without a result", () => {
    const xml = renderExplorationJunit(FAILED_EXPLORATION);
    expect(xml).toContain('tests="7" failures="1" errors="1" time="125.000" skipped="3"');
    expect(xml).toMatch(/name="Scenario: unreplicated-tail">\s+<failure message="12 acknowledged/);
  });

  test("fails for an application that fails without faults", () => {
    expect(renderExplorationJunit(FAILED_WITHOUT_FAULTS)).toMatch(
      /name="no harm without faults">\s+<failure/,
    );
  });
});

test.for([renderExplorationHtml, renderExplorationJunit])(
  "format %# escapes all text",
  (render) => {
    const text = render(poison(FAILED_EXPLORATION));
    expect(text).toContain("&#60;img");
    expect(text).not.toContain("<img");
    expect(text).not.toContain("\u001B");
  },
);

test("concurrent writes leave three complete files", async () => {
  const parent = await mkdtemp(join(tmpdir(), "holdfast-exploration-"));
  onTestFinished(() => rm(parent, { recursive: true }));
  const directory = join(parent, "new");
  const reports = [FAILED_EXPLORATION, PASSED_EXPLORATION];
  await Promise.all(reports.map((report) => writeExplorationReports(directory, report)));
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
