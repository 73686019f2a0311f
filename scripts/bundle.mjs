// npm run bundle: puts together what bin/broker and bin/cluster run, in dist/bin (docs/decisions/0007).
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { setFlagsFromString } from "node:v8";
import { build } from "esbuild";
import { CODE_CACHE, compileProgram, SCRIPT } from "../bin/program.js";

/** Needed before the first answer, and so part of the script. All other packages are loaded when they are wanted. */
const BUNDLED_PACKAGES = ["pino"];

const { dependencies } = JSON.parse(readFileSync("package.json", "utf8"));
const common = {
  bundle: true,
  platform: "node",
  target: "node20",
  external: Object.keys(dependencies).filter((name) => !BUNDLED_PACKAGES.includes(name)),
  sourcemap: true,
  sourcesContent: false,
  logLevel: "warning",
};

// V8 tells a cache of another script only by its length.
rmSync(dirname(SCRIPT), { recursive: true, force: true });

await build({
  ...common,
  entryPoints: { cluster: "src/cli/cluster/main.ts" },
  outdir: dirname(SCRIPT),
  format: "esm",
});

await build({
  ...common,
  entryPoints: ["src/server/process/program.ts"],
  outfile: SCRIPT,
  format: "cjs",
  minifyWhitespace: true,
  lineLimit: 200,
  banner: { js: '(function (module, require, importMetaUrl) { "use strict";' },
  footer: { js: "})" },
  define: { "import.meta.url": "importMetaUrl" },
  supported: { "dynamic-import": false },
});

// All functions, not only those that have run. The cache notes the flags, so they are the usual ones again when it is made.
setFlagsFromString("--no-lazy");
const script = compileProgram();
setFlagsFromString("--lazy");
writeFileSync(CODE_CACHE, script.createCachedData());
