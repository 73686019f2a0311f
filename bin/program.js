"use strict";

// The broker as one script, with V8's bytecode of it beside it (docs/decisions/0007). scripts/bundle.mjs makes both.

const { existsSync, readFileSync } = require("node:fs");
const { createRequire } = require("node:module");
const { join } = require("node:path");
const { pathToFileURL } = require("node:url");
const { Script } = require("node:vm");

const SCRIPT = join(__dirname, "..", "dist", "bin", "broker.js");
const CODE_CACHE = `${SCRIPT}.cache`;
const SCRIPT_URL = pathToFileURL(SCRIPT).href;

/** The exports of src/server/program.ts; null: it was not built. */
function loadProgram() {
  if (!existsSync(SCRIPT)) return null;
  const program = { exports: {} };
  const cachedData = existsSync(CODE_CACHE) ? readFileSync(CODE_CACHE) : undefined;
  compileProgram(cachedData).runInThisContext()(program, createRequire(SCRIPT), SCRIPT_URL);
  return program.exports;
}

/** V8 leaves a cache aside that was made by another version of it, or with other flags. */
function compileProgram(cachedData) {
  return new Script(readFileSync(SCRIPT, "utf8"), { filename: SCRIPT_URL, cachedData });
}

module.exports = { CODE_CACHE, SCRIPT, compileProgram, loadProgram };
