// npm run tarball [-- DIR]: packs an existing dist as the npm package, and prints the tarball's path. Unlike
// `npm run artifacts -- npm`, it works with any build of Node.
import { mkdirSync } from "node:fs";
import { resolve } from "node:path";
import { BuildError } from "./artifacts/build-error.mjs";
import { buildNpmPackage } from "./artifacts/npm.mjs";

const outputDirectory = resolve(process.argv[2] ?? "artifacts");
mkdirSync(outputDirectory, { recursive: true });
try {
  const [tarball] = await buildNpmPackage({ outputDirectory });
  console.log(tarball);
} catch (error) {
  if (!(error instanceof BuildError)) throw error;
  console.error(error.message);
  process.exitCode = 1;
}
