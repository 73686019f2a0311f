import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative, resolve } from "node:path";
import { onTestFinished } from "vitest";
import type { RunReport } from "../../../src/index.ts";
import { killProcessesIn } from "../../support/child-processes.ts";

/** The command of the sample producer, as words and as a line. */
export const PRODUCER_WORDS = [process.execPath, resolve("test/e2e/run/sample-producer.mjs")];
export const PRODUCER = PRODUCER_WORDS.join(" ");

/** Creates a folder that is removed, with the commands that were started in it, when the test ends. */
export function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-run-"));
  onTestFinished(async () => {
    await killProcessesIn(folder);
    rmSync(folder, { recursive: true });
  });
  return folder;
}

export function reportIn(directory: string): RunReport {
  return JSON.parse(readFileSync(join(directory, "report.json"), "utf8")) as RunReport;
}

/** Returns the bytes of each file below a directory, as Latin-1 text by relative path. */
export function contentsOf(directory: string): Record<string, string> {
  const paths = readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
  return Object.fromEntries(
    paths.map((path) => [relative(directory, path), readFileSync(path, "latin1")]),
  );
}
