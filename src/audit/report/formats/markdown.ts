import type { Report } from "../model/reporter.ts";
import { formatSummary } from "../summary/summary.ts";
import { labeledReplaysOf } from "../summary/target-text.ts";
import { escapeMarkup } from "../text/markup.ts";
import { printable } from "../text/printable.ts";

/** GitHub drops a job summary above 1 MiB, and a character takes up to five bytes once it is escaped. */
const MAX_SUMMARY_LENGTH = 100_000;

/** Renders a report as the content of report.md, for a CI job's summary or a comment on a pull request. */
export function renderMarkdown(report: Report): string {
  const commands = labeledReplaysOf(report.run).map((pair) => printable(pair.join(": ")));
  return markdownOf([formatSummary(report), "", ...commands].join("\n").trimEnd());
}

/**
 * Makes a heading of a summary's first line, and a code block of the rest. Markdown is not interpreted in either,
 * so the text of a client can add no link, image or markup.
 */
export function markdownOf(summary: string): string {
  const shown =
    summary.length > MAX_SUMMARY_LENGTH
      ? `${summary.slice(0, MAX_SUMMARY_LENGTH)}\n(Truncated. See report.html for the rest.)`
      : summary;
  const [headline = "", ...lines] = shown.split("\n");
  const body = lines.join("\n");
  const longestRun = (body.match(/`+/g) ?? []).reduce((max, run) => Math.max(max, run.length), 2);
  const fence = "`".repeat(longestRun + 1);
  return `<h3>Holdfast ${escapeMarkup(headline)}</h3>\n\n${fence}text\n${body}\n${fence}\n`;
}
