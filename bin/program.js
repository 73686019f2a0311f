"use strict";

// The broker as one script, with V8's bytecode of it beside it (docs/decisions/0007). scripts/bundle.mjs makes both.

const { existsSync, readFileSync } = require("node:fs");
const { createRequire } = require("node:module");
const { join } = require("node:path");
const { pathToFileURL } = require("node:url");
const { setFlagsFromString } = require("node:v8");
const { Script } = require("node:vm");

const SCRIPT = join(__dirname, "..", "dist", "bin", "broker.js");
const CODE_CACHE = `${SCRIPT}.cache`;
const SCRIPT_URL = pathToFileURL(SCRIPT).href;

const V8_FLAGS = [
  // The buffers that come and go with each message count for V8 as growth of its heap, which is small here. Left to itself
  // it collects all of it several times a second under replication, and that is half of the processor time.
  "--heap-growing-percent=300",
  // The way of a request is a hundred small functions, and it finds the processor's caches cold. With V8's 920 bytes the
  // inlining ends in the middle of `validateRecords`; twice that saves a twelfth of the processor time, for a second of compiling.
  "--max-inlined-bytecode-size-cumulative=2000",
  // Between two requests no object of a request is alive. A collection that finds it so drops their shapes, and with them all that
  // was compiled for them: seconds of compiling, and of slow acks. The memory reducer does so after each quiet time, whatever is
  // to be retained. Only Node's command line could switch it off; but it can be put off, until the program is loaded.
  "--retain-maps-for-n-gc=1000000",
  `--gc-memory-reducer-start-delay-ms=${2 ** 31 - 1}`,
];

/** The exports of src/server/process/program.ts; null: it was not built. */
function loadProgram() {
  if (!existsSync(SCRIPT)) return null;
  const program = { exports: {} };
  const cachedData = existsSync(CODE_CACHE) ? readFileSync(CODE_CACHE) : undefined;
  compileProgram(cachedData).runInThisContext()(program, createRequire(SCRIPT), SCRIPT_URL);
  return program.exports;
}

/** Sets the flags, for the whole process: V8 leaves a cache aside that was made with other ones, or by another version of it. */
function compileProgram(cachedData) {
  setFlagsFromString(V8_FLAGS.join(" "));
  return new Script(readFileSync(SCRIPT, "utf8"), { filename: SCRIPT_URL, cachedData });
}

module.exports = { CODE_CACHE, SCRIPT, compileProgram, loadProgram };
