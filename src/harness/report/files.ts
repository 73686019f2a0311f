import { mkdir, rename, stat, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { AuditReport } from "./types.ts";
import { renderHtml } from "./html.ts";
import { renderJson } from "./json.ts";
import { renderJunit } from "./junit.ts";
import { renderMarkdown } from "./markdown.ts";
import type { Reporter, RunDetails } from "./reporter.ts";

/** The file of each format, and the function that renders it. */
const FORMATS = [
  { file: "report.json", render: renderJson },
  { file: "junit.xml", render: renderJunit },
  { file: "report.html", render: renderHtml },
  { file: "report.md", render: renderMarkdown },
] as const;

/** Keeps the temporary files of concurrent writes apart. */
let temporaryCount = 0;

/** Returns the paths of the report files in a directory. */
export function reportPathsOf(directory: string) {
  const [json, junit, html, markdown] = FORMATS;
  return {
    json: join(directory, json.file),
    junit: join(directory, junit.file),
    html: join(directory, html.file),
    markdown: join(directory, markdown.file),
  };
}

/** Returns a reporter for each format, which writes its file to an existing directory. */
export function fileReporters(directory: string): Reporter[] {
  return FORMATS.map(({ file, render }) => ({
    onEnd: (report) => writeFile(join(directory, file), render(report, report.run)),
  }));
}

/** Writes the file of each format, and returns their paths. Creates the directory, and replaces earlier reports. */
export async function writeReports(directory: string, report: AuditReport, run?: RunDetails) {
  await createDirectories(directory);
  for (const { file, render } of FORMATS)
    await writeFile(join(directory, file), render(report, run));
  return reportPathsOf(directory);
}

/** Writes a file atomically: it has its old or its new content, even if the process is killed. */
export async function replaceFile(path: string, content: string): Promise<void> {
  const temporary = `${path}.${process.pid}-${++temporaryCount}.tmp`;
  await writeFile(temporary, content);
  await rename(temporary, path);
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
