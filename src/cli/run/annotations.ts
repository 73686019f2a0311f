import { spawnSync } from "node:child_process";
import { annotationsOf } from "../../audit/report/formats/annotations.ts";
import { replaceFile } from "../../audit/report/formats/files.ts";
import type { Report } from "../../audit/report/model/reporter.ts";

/** Writes a report's annotations to the file that the GitHub Action has named. Outside a Git repository there are none. */
export async function writeAnnotations(report: Report): Promise<void> {
  const { HOLDFAST_ANNOTATIONS: path } = process.env;
  if (path === undefined) return;
  const commands = annotationsOf(report, {
    files: git("ls-files", "-z", "--full-name", ":/").split("\0"),
    prefix: git("rev-parse", "--show-prefix").trimEnd(),
  });
  await replaceFile(path, commands.map((command) => `${command}\n`).join(""));
}

function git(...args: string[]): string {
  const { status, stdout } = spawnSync("git", args, { encoding: "utf8", maxBuffer: Infinity });
  return status === 0 ? stdout : "";
}
