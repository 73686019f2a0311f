// Times the README's two tests as a user runs them: from the packed package, and from the command to its exit.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { PackedProject } from "../support/packed-package.ts";
import type { Metrics, System } from "./results.ts";

const RUN = "run --faults quick --bail --feed topic:orders --expect topic:invoices".split(" ");
const SERVICE = "node_modules/holdfast-kafka/examples/billing.mjs";
/** The exit code of a run that has found a loss. */
const FAILED = 3;

/** Installs the package and Vitest in a new project, with the tests of the guide. */
export async function installProject(): Promise<PackedProject> {
  const manifest = await readFile("examples/kill-tests/package.json", "utf8");
  const { devDependencies } = JSON.parse(manifest) as { devDependencies: { vitest: string } };
  const project = await PackedProject.install([`vitest@${devDependencies.vitest}`]);
  await project.copyExample("kill-tests");
  return project;
}

export async function measureKillTest(project: PackedProject, target: System): Promise<Metrics> {
  const startMs = performance.now();
  const options = { folder: "kill-tests", env: { TARGET: target } };
  await project.outputOf("npx", ["--no", "vitest", "run", "kill-leader"], options);
  return { "s until it passes": (performance.now() - startMs) / 1000 };
}

export async function measureRun(project: PackedProject, target: System): Promise<Metrics> {
  const startMs = performance.now();
  const args = [...RUN, "--target", target, "--", "node", SERVICE];
  const { exitCode, stdout, stderr } = await project.run("node_modules/.bin/holdfast", args);
  assert.equal(exitCode, FAILED, stdout + stderr);
  return { "s until it fails": (performance.now() - startMs) / 1000 };
}
