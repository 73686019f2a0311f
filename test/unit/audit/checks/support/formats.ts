// Reads the results back from the text of each format, and compares them with those in report.json.
import { expect } from "vitest";
import { renderHtml } from "../../../../../src/audit/report/html/html.ts";
import { renderJunit } from "../../../../../src/audit/report/formats/junit.ts";
import { renderMarkdown } from "../../../../../src/audit/report/formats/markdown.ts";
import type { RunReport } from "../../../../../src/audit/report/model/reporter.ts";
import { terminalReporter } from "../../../../../src/audit/report/formats/terminal.ts";
import type { AuditReport } from "../../../../../src/audit/report/model/types.ts";
import { termsOf } from "../../../../../src/audit/report/summary/verdict.ts";
import { RUN } from "../../../../support/audit-reports.ts";

/** How each format must show the result of a step. */
const SHOWN = {
  passed: { mark: "✓", word: "passed", junit: "system-out" },
  failed: { mark: "✗", word: "failed", junit: "failure" },
  known: { mark: "!", word: "with a known finding", junit: "skipped" },
  undecided: { mark: "?", word: "undecided", junit: "skipped" },
  missed: { mark: "-", word: "did not hit", junit: "skipped" },
  skipped: { mark: "-", word: "had nothing to test", junit: "skipped" },
} as const;

type Texts = Record<"screen" | "markdown" | "junit" | "html", string>;

/** Expects that all formats give the run one verdict, each input one term, and each step one result. */
export async function expectFormatsToAgree(audit: AuditReport): Promise<void> {
  const report = { ...audit, run: RUN };
  const json = JSON.parse(JSON.stringify(report)) as RunReport;
  const texts = {
    screen: await screenOf(report),
    markdown: renderMarkdown(report),
    junit: renderJunit(report),
    html: renderHtml(report),
  };
  expectSameSteps(json, texts);
  // The test cases repeat the findings of the suite's summary.
  const junit = texts.junit.slice(texts.junit.lastIndexOf("<system-out>"));
  for (const [format, text] of Object.entries({ ...texts, junit })) {
    const shown = format === "html" ? readPage(text) : readSummary(text);
    expect(shown.label.toLowerCase().replace("broken", "inconclusive"), format).toBe(json.verdict);
    if (json.totals.absent !== undefined) expectSameTerms(json, shown, format);
  }
}

function readSummary(text: string) {
  const [, label = "", headline = ""] = /(PASSED|FAILED|INCONCLUSIVE|BROKEN): (.*)/.exec(text)!;
  const sum = /Ids: (.*?)\. /.exec(text)?.[1]?.split(/ [=+] /) ?? [];
  const errors = Array.from(text.matchAll(/^error \[.*?\]: (.*)/gm), ([, title]) => title);
  return { label, headline, sum, errors: errors.join(", ") };
}

function readPage(html: string): ReturnType<typeof readSummary> {
  const tiles = html.matchAll(/<dt>Ids (.*?)<\/dt><dd>(.*?)</g);
  return {
    label: /<span class="badge">(\w+)/.exec(html)![1]!,
    headline: /<h1>(.*?)</.exec(html)![1]!,
    sum: Array.from(tiles, ([, term, count]) => `${count} ${term}`),
    errors: html.match(/<h3><span class="badge">error<.*/g)?.join(", ") ?? "",
  };
}

function expectSameTerms(
  { totals }: RunReport,
  { headline, sum, errors }: ReturnType<typeof readSummary>,
  format: string,
): void {
  const terms = Object.entries(termsOf(totals));
  expect(terms.reduce((total, [, count]) => total + count, 0)).toBe(totals.accepted);
  expect(
    sum.map((term) => term.replaceAll(",", "").replace(/&#39;|&apos;/, "'")),
    format,
  ).toEqual([`${totals.accepted} accepted`, ...terms.map(([term, count]) => `${count} ${term}`)]);
  for (const text of [headline, errors]) {
    const counts = {
      missing: countIn(text, /([\d,]+) accepted records? missing/g),
      stalled: countIn(text, /([\d,]+) records? stalled/g),
    };
    expect(totals.absent, `${format}: ${text}`).toMatchObject(counts);
  }
  if (headline.includes("Every accepted record arrived"))
    expect(totals.arrived, format).toBe(totals.accepted);
}

function expectSameSteps(
  { steps = [], earlyEnd, findings }: RunReport,
  { screen, markdown, junit, html }: Texts,
): void {
  const unplayed = earlyEnd?.unplayedSteps ?? [];
  const cases = junit.matchAll(/classname="holdfast.steps".*\n *<([\w-]+)/g);
  expect(Array.from(cases, ([, element]) => element)).toEqual([
    ...steps.map(({ result }) => SHOWN[result].junit),
    ...unplayed.map(() => "skipped"),
  ]);
  const cells = [...html.matchAll(/class="cell is-[\w-]+" title="(.*?)".*?>(.*?)(?: ×(\d+))?</g)];
  const inTable = cells.flatMap(([, name, label, count = 1]) =>
    Array<string>(Number(count)).fill(`${name} ${label}`),
  );
  expect(inTable.sort()).toEqual(
    steps.map(({ name, result }) => `${name} ${SHOWN[result].mark} ${SHOWN[result].word}`).sort(),
  );
  const stepTotals = /^Steps: .*?\n\n/ms.exec(screen)?.[0].replaceAll(/\s+/g, " ") ?? "";
  for (const [result, { word }] of Object.entries(SHOWN))
    expect(
      steps.filter((step) => step.result === result),
      stepTotals,
    ).toHaveLength(countIn(stepTotals, new RegExp(`(\\d+) ${word}`, "g")));
  expect(countIn(stepTotals, /(\d+) not played/g), stepTotals).toBe(unplayed.length);
  expect(stepTotals.includes("stopped early"), stepTotals).toBe(unplayed.length > 0);
  const unplayedCells = html.matchAll(/title="([^"]*)">not played(?: ×(\d+))?</g);
  expect(
    [...unplayedCells]
      .flatMap(([, name, count = 1]) => Array<string>(Number(count)).fill(name!))
      .sort(),
  ).toEqual(unplayed.toSorted());
  for (const text of [markdown, junit, html.replaceAll(/<.*?>/g, " ")])
    expect(text.replaceAll(/\s+/g, " ")).toContain(stepTotals);
  const blamed = findings.flatMap((each) => (each.severity === "error" ? (each.steps ?? []) : []));
  for (const { name } of steps)
    expect(blamed.includes(name), `a finding names ${name}`).toBe(
      steps.some((step) => step.name === name && step.result === "failed"),
    );
}

/** Adds up the numbers that a pattern captures. */
function countIn(text: string, pattern: RegExp): number {
  const counts = Array.from(text.matchAll(pattern), ([, count]) =>
    Number(count!.replaceAll(",", "")),
  );
  return counts.reduce((total, count) => total + count, 0);
}

/** Returns what a run prints after its audit. */
export async function screenOf(report: RunReport): Promise<string> {
  const lines: string[] = [];
  const terminal = {
    hasColor: false,
    printResult: ({ text }: { text: string }) => void lines.push(text),
    printDiagnostic: (text: string) => void lines.push(text),
    liveColumns: () => null,
    showStatus: () => undefined,
    showActivity: () => () => undefined,
  };
  await terminalReporter(terminal, { htmlPath: "report.html" }).onEnd?.(report);
  return lines.join("\n");
}
