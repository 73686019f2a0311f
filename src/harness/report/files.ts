import { mkdir, readFile, rename, stat, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { AuditReport } from "./types.ts";
import { renderHtml } from "./html.ts";
import { renderJson } from "./json.ts";
import { renderJunit } from "./junit.ts";
import { renderMarkdown } from "./markdown.ts";
import type { Reporter, RunDetails } from "./reporter.ts";

/** The file of each format, the function that renders it, and a pattern that only Holdfast's own file matches. */
const FORMATS = [
  {
    file: "report.json",
    render: renderJson,
    own: /^ {2}"verdict": "(passed|failed|inconclusive)"/m,
  },
  { file: "junit.xml", render: renderJunit, own: /^<testsuites name="holdfast" tests=/m },
  { file: "report.html", render: renderHtml, own: /^<meta name="generator" content="Holdfast">/m },
  { file: "report.md", render: renderMarkdown, own: /^<h3>Holdfast / },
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

/** Rejects if writing the reports to a directory would replace a file of the user's, as with `--report .`. */
export async function checkReportsAreOwn(directory: string): Promise<void> {
  for (const { file, own } of FORMATS) {
    const path = join(directory, file);
    // A run that was killed may have left an empty file.
    const sizeBytes = (await stat(path).catch(() => null))?.size ?? 0;
    if (sizeBytes === 0 || own.test(await readFile(path, "utf8"))) continue;
    throw new Error(`it would replace ${path}, which no run has written`);
  }
}

/** Returns a reporter for each format, which writes its file to an existing directory. */
export function fileReporters(directory: string): Reporter[] {
  return FORMATS.map(({ file, render }) => ({
    onEnd: (report) => writeFile(join(directory, file), render(report, report.run)),
  }));
}

/** Writes the file of each format, and returns their paths. Creates the directory, and replaces only earlier reports. */
export async function writeReports(directory: string, report: AuditReport, run?: RunDetails) {
  await checkReportsAreOwn(directory);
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
