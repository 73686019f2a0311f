// npm run tarball [-- DIR]: packs an existing dist as the npm package, and prints the tarball's path. Unlike
// `npm run artifacts -- npm`, it needs no Node 24.
import { existsSync, mkdirSync } from "node:fs";
import { resolve } from "node:path";
import { buildNpmPackage } from "./artifacts/npm.mjs";
import { BUNDLED_PACKAGES_FILE } from "./third-party-notices.mjs";

if (!existsSync(BUNDLED_PACKAGES_FILE)) throw new Error("dist is missing. Run: npm run build");

const outputDirectory = resolve(process.argv[2] ?? "artifacts");
mkdirSync(outputDirectory, { recursive: true });
const [tarball] = await buildNpmPackage({ outputDirectory });
console.log(tarball);
