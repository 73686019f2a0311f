import { spawnSync } from "node:child_process";
import { symlink } from "node:fs/promises";
import { join, resolve } from "node:path";
import { outputOf } from "../../support/programs.ts";

const WANTED = process.env["HOLDFAST_UPGRADE_FROM"] ?? "HEAD~1";

/**
 * Returns the commit from which the rolling upgrade starts, or null if the checkout lacks it (a
 * shallow clone, for example).
 */
export function earlierCommit(revision = WANTED): string | null {
  const args = ["rev-parse", "--verify", "--quiet", `${revision}^{commit}`];
  const { status, stdout } = spawnSync("git", args, { encoding: "utf8" });
  return status === 0 ? stdout.trim() : null;
}

/**
 * Builds `commit` in an empty folder, reusing this checkout's node_modules. Resolves with the path
 * of its `bin/broker`.
 */
export async function buildOf(commit: string, folder: string): Promise<string> {
  const archive = join(folder, "sources.tar");
  await outputOf("git", ["archive", "--output", archive, commit]);
  await outputOf("tar", ["-xf", archive, "-C", folder]);
  await symlink(resolve("node_modules"), join(folder, "node_modules"));
  // The bundle is all that `bin/broker` needs. A full build takes ten times as long.
  await outputOf("npm", ["run", "--silent", "--prefix", folder, "bundle"]);
  return join(folder, "bin/broker");
}
