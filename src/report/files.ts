import { mkdir, stat, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { AuditReport } from "../audit/api/types.ts";
import { renderHtml } from "./html.ts";
import { renderJunit } from "./junit.ts";
import type { RunDetails } from "./reporter.ts";

/**
 * Writes report.json, junit.xml and report.html, and returns their paths. Creates the directory if
 * it does not exist, and replaces earlier reports.
 */
export async function writeReports(
  directory: string,
  report: AuditReport,
  run?: RunDetails,
): Promise<{ readonly json: string; readonly junit: string; readonly html: string }> {
  const paths = {
    json: join(directory, "report.json"),
    junit: join(directory, "junit.xml"),
    html: join(directory, "report.html"),
  };
  // A script that reads only `ok` must not take a failed run for a pass.
  const ok = report.ok && (run === undefined || run.failures.length === 0);
  await createDirectories(directory);
  await writeFile(paths.json, `${JSON.stringify({ ...report, ok, run }, null, 2)}\n`);
  await writeFile(paths.junit, renderJunit(report, run));
  await writeFile(paths.html, renderHtml(report, run));
  return paths;
}

/** Like `mkdir -p`. Node's own recursive mkdir loops forever under /proc. */
export async function createDirectories(path: string): Promise<void> {
  if ((await stat(path).catch(() => null))?.isDirectory() === true) return;
  if (dirname(path) !== path) await createDirectories(dirname(path));
  try {
    await mkdir(path);
  } catch (error) {
    // Another process may have created it since.
    if ((await stat(path).catch(() => null))?.isDirectory() !== true) throw error;
  }
}
