import { mkdir, readFile, rename, stat, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { renderHtml } from "../html/html.ts";
import { renderJunit } from "./junit.ts";
import { renderMarkdown } from "./markdown.ts";
import type { Report } from "../model/reporter.ts";

/** The file of each format, and a pattern that only Holdfast's own file matches. */
const FORMATS = {
  json: { file: "report.json", own: /^ {2}"verdict": "(passed|failed|inconclusive)"/m },
  junit: { file: "junit.xml", own: /^<testsuites name="holdfast" tests=/m },
  html: { file: "report.html", own: /^<meta name="generator" content="Holdfast">/m },
  markdown: { file: "report.md", own: /^<h3>Holdfast / },
};

type Format = keyof typeof FORMATS;

/** Keeps the temporary files of concurrent writes apart. */
let temporaryCount = 0;

/** Returns the paths of the report files in a directory. */
export function reportPathsOf(directory: string): Record<Format, string> {
  const { json, junit, html, markdown } = FORMATS;
  return {
    json: join(directory, json.file),
    junit: join(directory, junit.file),
    html: join(directory, html.file),
    markdown: join(directory, markdown.file),
  };
}

/** Rejects if writing the reports to a directory would replace a file of the user's, as with `--report .`. */
export async function checkReportsAreOwn(directory: string): Promise<void> {
  for (const { file, own } of Object.values(FORMATS)) await checkIsOwn(join(directory, file), own);
}

/** Rejects if a file exists, and is not an HTML page of Holdfast's. */
export function checkPageIsOwn(path: string): Promise<void> {
  return checkIsOwn(path, FORMATS.html.own);
}

async function checkIsOwn(path: string, own: RegExp): Promise<void> {
  // A run that was killed may have left an empty file.
  const sizeBytes = (await stat(path).catch(() => null))?.size ?? 0;
  if (sizeBytes === 0 || own.test(await readFile(path, "utf8"))) return;
  throw new Error(`it would replace ${path}, which no run has written`);
}

/** Writes a report in all formats, each atomically, and returns their paths. It replaces only earlier reports. */
export async function writeReports(
  directory: string,
  report: Report,
): Promise<Record<Format, string>> {
  await checkReportsAreOwn(directory);
  const paths = reportPathsOf(directory);
  await createDirectories(directory);
  await replaceFile(paths.json, `${JSON.stringify(report, null, 2)}\n`);
  await replaceFile(paths.junit, renderJunit(report));
  await replaceFile(paths.html, renderHtml(report));
  await replaceFile(paths.markdown, renderMarkdown(report));
  return paths;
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
