import { execFileSync } from "node:child_process";
import { chmodSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type { TestProject } from "vitest/node";

declare module "vitest" {
  interface ProvidedContext {
    /** The output directory of `npm run artifacts`. */
    artifactsDirectory: string;
  }
}

/** Vitest global setup that provides all artifacts. */
export function setup(project: TestProject): (() => void) | undefined {
  return provideArtifacts(project, []);
}

/**
 * Builds the named artifacts, or all if there is no name, unless HOLDFAST_ARTIFACTS is a directory that has them. Returns
 * the teardown.
 */
export function provideArtifacts(
  project: TestProject,
  names: readonly string[],
): (() => void) | undefined {
  const built = process.env["HOLDFAST_ARTIFACTS"];
  if (built !== undefined) {
    project.provide("artifactsDirectory", resolve(built));
    return undefined;
  }
  const directory = mkdtempSync(join(tmpdir(), "holdfast-artifacts-"));
  const remove = () => rmSync(directory, { recursive: true, force: true });
  try {
    chmodSync(directory, 0o755);
    execFileSync("npm", ["run", "--silent", "artifacts", "--", ...names, "--out", directory], {
      stdio: "inherit",
    });
  } catch (error) {
    remove();
    throw error;
  }
  project.provide("artifactsDirectory", directory);
  return remove;
}
