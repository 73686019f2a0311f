// Saves a run of a service that loses records, with the build in a checkout. See README.md.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { copyFileSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { pack } from "./archive.ts";

const [checkout, name] = process.argv.slice(2);
assert(checkout !== undefined && name !== undefined, "Usage: write-run.ts CHECKOUT NAME");

// The run has a folder of its own, so that its command has no absolute path.
const folder = mkdtempSync(join(tmpdir(), "holdfast-stored-"));
copyFileSync("test/e2e/run/sample-pipeline.mjs", join(folder, "billing.mjs"));
symlinkSync(resolve("node_modules"), join(folder, "node_modules"));
const line =
  "run --feed topic:orders --expect topic:invoices --faults application-crash,lost-ack,leader-crash " +
  "--seed 1 --recovery-timeout 20s --config offsets.topic.num.partitions=1 -- node billing.mjs --fire-and-forget";
const { status } = spawnSync(
  process.execPath,
  [resolve(checkout, "bin/holdfast"), ...line.split(" ")],
  { cwd: folder, stdio: "inherit" },
);
assert.equal(status, 3, "The run has not failed");

pack(join(folder, "holdfast-report"), `test/stored/${name}.tar.gz`, [
  resolve(checkout),
  process.cwd(),
]);
rmSync(folder, { recursive: true });
