// The packed package on Linux for arm64, which is what Docker runs on most Macs. QEMU emulates the processor.
import { copyFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { PackedProject } from "../../support/packed-package.ts";
import { runProgram } from "../../support/programs.ts";

const WITH_ARM64_NODE = join(import.meta.dirname, "with-arm64-node.sh");
const SCRIPT = "power-loss.mjs";

const probe = await runProgram("bash", [WITH_ARM64_NODE, "node", "--version"]);
const isUnavailable = probe.exitCode !== 0;
if (isUnavailable) {
  const needs = "QEMU, user namespaces and Linux 6.7 or later";
  console.warn(`Skipping the arm64 test, which needs ${needs}: ${probe.stderr.trim()}`);
}

test.skipIf(isUnavailable)(
  "on arm64, a power loss of three nodes keeps the fsynced LZ4 records, and loses the others",
  async () => {
    const project = await PackedProject.install([], ["--cpu=arm64"]);
    onTestFinished(() => project.remove());
    await copyFile(join(import.meta.dirname, SCRIPT), join(project.directory, SCRIPT));

    const { exitCode, stdout, stderr } = await project.run("bash", [
      WITH_ARM64_NODE,
      "node",
      SCRIPT,
    ]);

    expect(exitCode, stdout + stderr).toBe(0);
    expect(stdout.trimEnd().split("\n")).toEqual([
      "Node 26 on arm64",
      "before: durable 100, unsynced 100",
      "after: durable 100, unsynced 0",
    ]);
  },
);
