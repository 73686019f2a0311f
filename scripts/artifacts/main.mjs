// npm run artifacts [-- NAME... --out DIR]: builds the downloads for this platform from an existing dist.
import { mkdir, mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { buildArchive, buildSourceMaps } from "./archive.mjs";
import { BuildError } from "./build-error.mjs";
import { writeChecksums } from "./checksums.mjs";
import { stageEngine } from "./engine.mjs";
import { buildMavenRepository } from "./maven.mjs";
import { buildNpmPackage } from "./npm.mjs";
import { findRuntime } from "./runtime.mjs";
import { buildSbom } from "./sbom.mjs";
import { buildWheel } from "./wheel.mjs";

/**
 * The builders, by the name of their artifact. Each takes `{ engineDirectory, outputDirectory, version, platform }`,
 * and resolves with the paths that it wrote.
 */
const BUILDERS = {
  npm: buildNpmPackage,
  "source-maps": buildSourceMaps,
  sbom: buildSbom,
  archive: buildArchive,
  wheel: buildWheel,
  maven: buildMavenRepository,
};

try {
  await buildArtifacts(parseCommandLine());
} catch (error) {
  if (!(error instanceof BuildError) && !error.code?.startsWith?.("ERR_PARSE_ARGS")) throw error;
  console.error(`artifacts: ${error.message}`);
  process.exitCode = 1;
}

function parseCommandLine() {
  const { values, positionals } = parseArgs({
    options: { out: { type: "string", default: "artifacts" } },
    allowPositionals: true,
  });
  const known = Object.keys(BUILDERS);
  const unknown = positionals.find((name) => !known.includes(name));
  if (unknown !== undefined) {
    throw new BuildError(`There is no artifact "${unknown}"; choose from ${known.join(", ")}.`);
  }
  return {
    names: positionals.length > 0 ? positionals : known,
    outputDirectory: resolve(values.out),
  };
}

async function buildArtifacts({ names, outputDirectory }) {
  const runtime = findRuntime();
  const { version } = JSON.parse(await readFile("package.json", "utf8"));
  const { platform } = runtime;
  const staging = await mkdtemp(join(tmpdir(), "holdfast-engine-"));
  try {
    const engineDirectory = join(staging, `holdfast-${version}-${platform}`);
    await stageEngine(engineDirectory, runtime);
    await mkdir(outputDirectory, { recursive: true });
    const written = [];
    for (const name of names) {
      const paths = await BUILDERS[name]({ engineDirectory, outputDirectory, version, platform });
      for (const path of paths) console.log(path);
      written.push(...paths);
    }
    console.log(writeChecksums(outputDirectory, written));
  } finally {
    await rm(staging, { recursive: true, force: true });
  }
}
