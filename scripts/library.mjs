// The entry points of dist/lib, for scripts/bundle.mjs and scripts/declarations.mjs.
import { basename, resolve } from "node:path";

/** The CommonJS entry points: src/NAME.ts becomes dist/lib/NAME.cjs. */
export const LIBRARY_ENTRIES = [
  "index",
  "runners/jest",
  "runners/jest-teardown",
  "runners/matchers",
  "runners/shared-cluster",
  "runners/vitest",
];

/** The entry point that is only an ES module, as Vitest is: it becomes dist/lib/NAME.mjs. */
export const FIXTURE_ENTRY = "runners/test";

/** The modules that src/index.ts imports lazily, each with the NAME of its bundle dist/bin/NAME.js. */
export const LAZY_MODULES = new Map([
  [resolve("src/client/cluster-observer.ts"), "cluster-observer"],
  [resolve("src/server/process/embedded.ts"), "embedded-broker"],
  [resolve("src/run/engine/run.ts"), "run"],
  [resolve("src/run/engine/explore/explore.ts"), "explore"],
]);

/**
 * The ES module entry points, each with its text. They only re-export the CommonJS ones, so that
 * `instanceof` holds between the two formats.
 */
export const MODULE_WRAPPERS = ["index", "runners/matchers", "runners/vitest"].map((name) => ({
  name,
  text: `export * from "./${basename(name)}.cjs";\n`,
}));
