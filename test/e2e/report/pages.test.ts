import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { afterAll, describe, expect, test } from "vitest";
import { writeReports } from "../../../src/audit/report/formats/files.ts";
import type { Report } from "../../../src/audit/report/model/reporter.ts";
import {
  auditReport,
  HOSTILE,
  HOSTILE_SHOWN,
  hostileAudit,
  LOST,
  poison,
  RUN,
} from "../../support/audit-reports.ts";
import { axeViolations, hasBrowser, openPage, openUrl } from "../../support/browser.ts";
import { FAILED_EXPLORATION } from "../../support/exploration-reports.ts";

// Synthetic reports reach the cases that a short run does not. audit.test.ts opens real ones.

const directory = await mkdtemp(join(tmpdir(), "holdfast-pages-"));
afterAll(() => rm(directory, { recursive: true }));

const FACTS = { number: 1, aim: "", startMs: 0, durationMs: 0, title: "", note: "" };
const STEP = { ...FACTS, name: "x".repeat(120), result: "failed" } as const;
const SIGNATURE = { principle: "output-first", process: "", sink: "", after: "sigkill" } as const;
const EARLY_END = { cause: "bail", unplayedSteps: ["throttling"] } as const;

/** Makes every free text one long word. */
function withLongTexts(report: Report): Report {
  const json = JSON.stringify(poison(report));
  const long = JSON.parse(
    json.replaceAll(JSON.stringify(HOSTILE), `"${"x".repeat(120)}"`),
  ) as Report;
  return { ...long, steps: report.steps, earlyEnd: report.earlyEnd };
}

describe.skipIf(!hasBrowser)("in Chromium", () => {
  test.each(["light", "dark"] as const)(
    "hostile text in any field is text (%s)",
    async (scheme) => {
      const { html } = await writeReports(directory, hostileAudit());
      const { page, problems } = await openPage(html, scheme);
      expect(await page.locator("dd code").allTextContents()).toContain(HOSTILE_SHOWN);
      expect(await page.locator("img").count()).toBe(0);
      expect(await axeViolations(page)).toEqual([]);
      expect(problems).toEqual([]);
    },
  );

  test.each(["light", "dark"] as const)(
    "the page of a hostile exploration is text and accessible (%s)",
    async (scheme) => {
      await writeReports(directory, poison(FAILED_EXPLORATION));
      const { page, problems } = await openUrl(pathToFileURL(join(directory, "report.html")).href, {
        colorScheme: scheme,
      });
      expect(await page.locator(".subject .name").allTextContents()).toContain(HOSTILE_SHOWN);
      expect(await page.locator("img").count()).toBe(0);
      expect(await axeViolations(page)).toEqual([]);
      expect(problems).toEqual([]);
    },
  );

  test("the JUnit file of a hostile report is well-formed XML", async () => {
    const { html, junit } = await writeReports(directory, hostileAudit());
    const { page } = await openPage(html);
    const xml = JSON.stringify(await readFile(junit, "utf8"));
    const parsed = await page.evaluate(`{
      const xml = new DOMParser().parseFromString(${xml}, "text/xml");
      [xml.querySelector("parsererror")?.textContent, xml.querySelector("error").textContent];
    }`);
    expect(parsed).toEqual([undefined, HOSTILE_SHOWN]);
  });

  test("the policy blocks a script and an image that get past the escaping", async () => {
    const { html } = await writeReports(directory, auditReport());
    const { page, problems } = await openPage(html);
    await page.evaluate(
      `document.body.innerHTML = '<img src="http://127.0.0.1:1/" onerror="alert(1)">'`,
    );
    await expect.poll(() => problems.join("\n"), { timeout: 60_000 }).toMatch(/script-src/);
    expect(problems.join("\n")).toMatch(/img-src/);
    expect(problems.join("\n")).not.toMatch(/^dialog/m);
  });

  test("the chart shares the time axis of the lanes, also on a phone", async () => {
    const finding = { ...LOST, topic: "t".repeat(249), sampleKeys: ["k".repeat(500)] };
    const { html } = await writeReports(directory, auditReport({ findings: [finding] }));
    const { page } = await openPage(html);
    const axisOf = async (selector: string) => {
      const { x, width } = (await page.locator(selector).last().boundingBox())!;
      return [Math.round(x), Math.round(width)];
    };
    for (const width of [1280, 390]) {
      await page.setViewportSize({ width, height: 800 });
      const laneAxis = await axisOf(".row > svg");
      await expect.poll(() => axisOf(".u-over"), { timeout: 60_000 }).toEqual(laneAxis);
      expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(width);
    }
  });

  test.each<[string, Report]>([
    ["an audit", auditReport({ findings: [LOST] })],
    ["a run", { ...hostileAudit(), steps: [STEP], earlyEnd: EARLY_END }],
    [
      "an entry for holdfast.yaml",
      { ...auditReport({ findings: [{ ...LOST, signatures: [SIGNATURE] }] }), run: RUN },
    ],
    ["an exploration", FAILED_EXPLORATION],
  ])("the page of %s does not scroll sideways on a phone", async (_name, report) => {
    const { html } = await writeReports(directory, withLongTexts(report));
    const { page } = await openUrl(pathToFileURL(html).href, {
      viewport: { width: 375, height: 800 },
    });
    await page.evaluate(
      `document.querySelectorAll("details").forEach((each) => (each.open = true))`,
    );
    expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(375);
  });

  test.each([
    { durationMs: 1, chartCount: 1 },
    // A run whose target cannot do its plan starts no cluster.
    { durationMs: 0, chartCount: 0 },
  ])(
    "an audit of $durationMs ms without traffic or nodes has a valid page",
    async ({ durationMs, chartCount }) => {
      const { timeline } = auditReport();
      const empty = { nodeIds: [], faults: [], partitionChanges: [], acknowledged: [] };
      const endMs = timeline.startMs + durationMs;
      const { html } = await writeReports(
        directory,
        auditReport({ timeline: { ...timeline, ...empty, endMs } }),
      );
      const { page, problems } = await openUrl(pathToFileURL(html).href);
      await expect
        .poll(() => page.locator(".chart canvas").count(), { timeout: 60_000 })
        .toBe(chartCount);
      expect(await page.locator("main").innerText()).not.toMatch(/NaN|undefined|null/);
      expect(problems).toEqual([]);
    },
  );
});
