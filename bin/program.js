"use strict";

// Loads the bundled broker together with its V8 code cache (decision 0007). scripts/bundle.mjs builds both.

const { existsSync, readFileSync } = require("node:fs");
const { createRequire } = require("node:module");
const { join } = require("node:path");
const { pathToFileURL } = require("node:url");
const { setFlagsFromString } = require("node:v8");
const { Script } = require("node:vm");

const SCRIPT = join(__dirname, "..", "dist", "bin", "broker.js");
// V8 checks neither the platform nor the Node release of a code cache, and may crash on one that was built elsewhere.
// Node 20.19.0 accepts the cache of 20.20, for example, and exits with SIGSEGV.
const CODE_CACHE = `${SCRIPT}.${process.version}-${process.platform}-${process.arch}.cache`;
const SCRIPT_URL = pathToFileURL(SCRIPT).href;

// Lets the heap grow to four times its live size between full garbage collections. V8 counts short-lived message
// buffers as heap growth, and the broker's heap is small. Measured under replication without this flag: eight full
// collections per second, which took half of the CPU time. Identical runs differ by about 5 %.
const HEAP_GROWTH_FLAG = "--heap-growing-percent=300";

/** Returns the exports of src/server/process/program.ts, or null if the bundle has not been built. */
function loadProgram() {
  if (!existsSync(SCRIPT)) return null;
  const program = { exports: {} };
  const cachedData = existsSync(CODE_CACHE) ? readFileSync(CODE_CACHE) : undefined;
  compileProgram(cachedData).runInThisContext()(program, createRequire(SCRIPT), SCRIPT_URL);
  return program.exports;
}

/** Sets the V8 flag for the process and compiles the bundle. V8 ignores a cache made with other flags or another version. */
function compileProgram(cachedData) {
  setFlagsFromString(HEAP_GROWTH_FLAG);
  return new Script(readFileSync(SCRIPT, "utf8"), { filename: SCRIPT_URL, cachedData });
}

module.exports = { CODE_CACHE, SCRIPT, compileProgram, loadProgram };
