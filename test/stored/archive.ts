// A directory as one file, because git keeps neither empty directories nor modes, and obeys a run's .gitignore.
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { homedir, tmpdir } from "node:os";
import { join } from "node:path";

/** Writes an archive. Throws if a file contains a path of this machine, or one of `localPaths`. */
export function pack(directory: string, archive: string, localPaths: readonly string[]): void {
  const paths = [...localPaths, `${tmpdir()}/`, `${homedir()}/`, process.execPath];
  for (const path of paths) {
    const files = filesWith(directory, path);
    if (files.length > 0) throw new Error(`The path ${path} is in ${files.join(", ")}`);
  }
  const anonymous = ["--owner=0", "--group=0", "--numeric-owner"];
  execFileSync("tar", ["-czf", archive, ...anonymous, "-C", directory, "."]);
}

/** Extracts an archive into a directory that exists. The files get the current time, so tar warns of no clock. */
export function unpack(archive: string, directory: string): void {
  execFileSync("tar", ["-xmzf", archive, "-C", directory]);
}

/** Returns the files below a directory that contain a text, as relative paths. */
export function filesWith(directory: string, text: string): string[] {
  return readdirSync(directory, { recursive: true, encoding: "utf8" })
    .filter((name) => statSync(join(directory, name)).isFile())
    .filter((name) => readFileSync(join(directory, name)).includes(text))
    .sort();
}
