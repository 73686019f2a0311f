// The npm package. `files` in package.json selects its contents. It is packed from a temporary copy of
// them, because its manifest differs from the repository's. That one lists every package that `src` imports as a
// dependency, where readers, Dependabot and `npm audit --omit=dev` look for them. If the published one did too, every
// user would install about 35 MB that Holdfast never loads.
//
// A user's `npm audit` does not see the bundled packages, and a fix in one needs a new release of Holdfast. The SBOM of
// each release lists them, from esbuild's record of its inputs, and the workflow advisories.yml scans that list every day.
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { cp, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { EXTERNAL_PACKAGES } from "../external-packages.mjs";
import { BUNDLED_PACKAGES_FILE } from "../third-party-notices.mjs";
import { BuildError } from "./build-error.mjs";

/** The properties of package.json that apply only to the repository. `private` keeps npm from publishing that file. */
const REPOSITORY_PROPERTIES = ["private", "scripts", "devDependencies", "overrides"];

export async function buildNpmPackage({ outputDirectory }) {
  const staging = await mkdtemp(join(tmpdir(), "holdfast-package-"));
  try {
    for (const file of await packageFiles()) await cp(file, join(staging, file));
    await writePublishedManifest(staging);
    const { filename } = await pack(staging, "--pack-destination", outputDirectory);
    return [join(outputDirectory, filename)];
  } finally {
    await rm(staging, { recursive: true, force: true });
  }
}

/** Returns the paths of the package's files. Throws a `BuildError` if dist is not a whole build. */
export async function packageFiles() {
  // `npm run bundle` deletes the declarations, and npm would pack what is left.
  if (!existsSync(BUNDLED_PACKAGES_FILE) || !existsSync("dist/lib/index.d.cts")) {
    throw new BuildError("dist is missing or has no type declarations; run `npm run build` first.");
  }
  const { files } = await pack("--dry-run");
  return files.map(({ path }) => path);
}

/** Writes the package.json that users get to `directory`. It depends only on the packages that are not bundled. */
export async function writePublishedManifest(directory) {
  const manifest = JSON.parse(await readFile("package.json", "utf8"));
  for (const property of REPOSITORY_PROPERTIES) delete manifest[property];
  manifest.dependencies = Object.fromEntries(
    EXTERNAL_PACKAGES.map((name) => [name, manifest.dependencies[name]]),
  );
  await writeFile(join(directory, "package.json"), `${JSON.stringify(manifest, null, 2)}\n`);
}

async function pack(...flags) {
  const args = ["pack", "--json", "--ignore-scripts", ...flags];
  const { stdout } = await promisify(execFile)("npm", args);
  // npm 12 prints an object keyed by package name, and npm 11 an array.
  return Object.values(JSON.parse(stdout))[0];
}
