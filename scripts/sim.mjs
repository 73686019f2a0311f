// npm run sim -- [OPTION...]: bundles the simulator from the current sources, and runs it.
//
// Each run has its own bundle, because several may run at once, and their workers load chunks on demand.
import { spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";

// A signal's default action would skip the "exit" handler, and leave the bundle behind.
let child = null;
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"])
  process.on(signal, () => (child === null ? process.exit(1) : child.kill(signal)));

// Inside the project, so that the bundle finds the packages in node_modules.
mkdirSync("dist", { recursive: true });
const folder = mkdtempSync("dist/simulator-");
process.on("exit", () => rmSync(folder, { recursive: true, force: true }));

await build({
  entryPoints: ["test/sim/main.ts"],
  outdir: folder,
  bundle: true,
  splitting: true,
  format: "esm",
  platform: "node",
  target: "node26",
  packages: "external",
  sourcemap: true,
  logLevel: "warning",
});

// Most of the simulator's objects are short-lived, so a larger young generation saves collections.
const flags = ["--max-semi-space-size=64", "--enable-source-maps"];
const args = [...flags, join(folder, "main.js"), ...process.argv.slice(2)];
child = spawn(process.execPath, args, { stdio: "inherit" });
child.on("exit", (code) => {
  process.exitCode = code ?? 1;
});
