import { writeFormats } from "../files.ts";
import { markdownOf } from "../markdown.ts";
import { renderExplorationHtml } from "./html.ts";
import { renderExplorationJunit } from "./junit.ts";
import { formatExploration } from "./summary.ts";
import type { ExplorationReport } from "./types.ts";

/** Writes report.json, junit.xml, report.html and report.md, each atomically. Creates the directory. */
export async function writeExplorationReports(
  directory: string,
  report: ExplorationReport,
): Promise<void> {
  await writeFormats(directory, report, {
    junit: renderExplorationJunit(report),
    html: renderExplorationHtml(report),
    markdown: markdownOf(formatExploration(report)),
  });
}
