import { spawnSync } from "node:child_process";
import { symlink } from "node:fs/promises";
import { join, resolve } from "node:path";
import { outputOf } from "../../support/programs.ts";

const WANTED = process.env["HOLDFAST_UPGRADE_FROM"] ?? "HEAD~1";

/** The commit that a rolling upgrade begins with; null: it is not here, as in a copy without its history. */
export function earlierCommit(): string | null {
  const args = ["rev-parse", "--verify", "--quiet", `${WANTED}^{commit}`];
  const { status, stdout } = spawnSync("git", args, { encoding: "utf8" });
  return status === 0 ? stdout.trim() : null;
}

/** Builds a commit in an empty folder, with the packages that are installed here; resolves with its `bin/broker`. */
export async function buildOf(commit: string, folder: string): Promise<string> {
  const archive = join(folder, "sources.tar");
  await outputOf("git", ["archive", "--output", archive, commit]);
  await outputOf("tar", ["-xf", archive, "-C", folder]);
  await symlink(resolve("node_modules"), join(folder, "node_modules"));
  // All that `bin/broker` runs; the types would take ten times as long.
  await outputOf("npm", ["run", "--silent", "--prefix", folder, "bundle"]);
  return join(folder, "bin/broker");
}
