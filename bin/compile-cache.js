"use strict";

// Turns on Node's compile cache for the modules that this process loads next.
//
// Node runs the bytecode that it finds in the cache, so the cache is kept beside the code, where only a user who could
// replace the code can replace it. Only the owner of the installation uses it: a run as root would otherwise leave
// files that the owner cannot delete. Node's default place is the shared temporary directory, where another user could
// plant bytecode.
//
// The image and read-only installations thus run without a cache. NODE_COMPILE_CACHE=DIRECTORY chooses another place,
// also for them, and NODE_DISABLE_COMPILE_CACHE=1 turns the cache off. The cache holds only the top level of each
// file, and saves about a sixth of a start's CPU time (measured on Node 24).

const { mkdirSync, statSync } = require("node:fs");
const { enableCompileCache } = require("node:module");
const { join } = require("node:path");

const dist = join(__dirname, "..", "dist");
const cache = join(dist, "compile-cache");

try {
  if (statSync(dist).uid === process.geteuid?.()) {
    mkdirSync(cache, { recursive: true, mode: 0o700 });
    enableCompileCache(cache);
  }
} catch {
  // The installation is read-only. The program runs without a cache.
}
