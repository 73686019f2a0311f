import { spawnSync } from "node:child_process";
import { symlink } from "node:fs/promises";
import { join, resolve } from "node:path";
import { outputOf } from "../../support/programs.ts";

const WANTED = process.env["HOLDFAST_UPGRADE_FROM"] ?? "HEAD~1";

/**
 * Returns the commit from which the rolling upgrade starts. If the checkout lacks it, prints why
 * the test is skipped, and returns null.
 */
export function earlierCommit(revision = WANTED): string | null {
  const args = ["rev-parse", "--verify", "--quiet", `${revision}^{commit}`];
  const { status, stdout } = spawnSync("git", args, { encoding: "utf8" });
  if (status === 0) return stdout.trim();
  console.warn(
    `Skipping an upgrade test: commit ${revision} is not in this checkout. In a shallow clone, run: git fetch --unshallow`,
  );
  return null;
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
