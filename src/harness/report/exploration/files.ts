import { createDirectories, replaceFile, reportPathsOf } from "../files.ts";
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
  const { json, junit, html, markdown } = reportPathsOf(directory);
  await createDirectories(directory);
  await replaceFile(json, `${JSON.stringify(report, null, 2)}\n`);
  await replaceFile(junit, renderExplorationJunit(report));
  await replaceFile(html, renderExplorationHtml(report));
  await replaceFile(markdown, markdownOf(formatExploration(report)));
}
