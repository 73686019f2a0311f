"use strict";

// Exits unless Holdfast is built and can run here. An older Node cannot load the programs, so the check has a bundle of its
// own. This file and the launchers must stay in a syntax that such a Node can parse.

const { existsSync } = require("node:fs");
const { join } = require("node:path");

const bundle = join(__dirname, "..", "dist", "bin", "platform.cjs");
const problem = existsSync(bundle)
  ? require(bundle).whyPlatformIsUnsupported()
  : "Holdfast is not built: run `npm run build` (or `npm ci`).";

if (problem !== null) {
  process.stderr.write(`${problem}\n`);
  process.exit(1);
}
