// The npm package. `files` in package.json selects its contents.
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";

export async function buildNpmPackage({ outputDirectory }) {
  const { filename } = await pack("--pack-destination", outputDirectory);
  return [join(outputDirectory, filename)];
}

/** Returns the paths of the package's files. */
export async function packageFiles() {
  const { files } = await pack("--dry-run");
  return files.map(({ path }) => path);
}

async function pack(...flags) {
  // Before version 11, npm runs `prepare` regardless, whose output must stay out of the JSON.
  const args = ["pack", "--json", "--ignore-scripts", "--foreground-scripts=false", ...flags];
  const { stdout } = await promisify(execFile)("npm", args);
  return JSON.parse(stdout)[0];
}
