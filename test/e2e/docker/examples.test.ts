import { readFile } from "node:fs/promises";
import { resolve } from "node:path";
import { afterAll, beforeAll, describe, expect, inject, test } from "vitest";
import { LOST_IDS, PackedProject } from "../../support/packed-package.ts";
import type { ProgramResult } from "../../support/programs.ts";
import { Containers, docker } from "./containers.ts";

const TESTCONTAINERS_ENV = {
  // Ryuk, the container that cleans up after Testcontainers, would have to be pulled from a registry.
  TESTCONTAINERS_RYUK_DISABLED: "true",
};

describe.skipIf(inject("dockerProblem") !== "")("the examples that use Docker", () => {
  let project: PackedProject;

  beforeAll(async () => {
    const packages = await Promise.all(["kill-leader", "testcontainers"].map(packagesOf));
    // The install scripts would compile optional SSH add-ons.
    project = await PackedProject.install([...packages.flat(), "--ignore-scripts"]);
  });

  afterAll(() => project.remove());

  /** Runs the example kill-leader, with `edits` to its text, on a new cluster in the profile that its page uses. */
  function runKillLeader(edits: Readonly<Record<string, string>> = {}): Promise<ProgramResult> {
    return Containers.with({ KAFKA_HOLDFAST_PROFILE: "kafka" }, async (containers) => {
      await containers.start();
      const folder = await project.copyExample("kill-leader");
      // Ports and names are replaced, so that a developer's own cluster is left alone.
      await project.edit(`${folder}/kill-leader.test.js`, {
        '["127.0.0.1:9092", "127.0.0.1:9192", "127.0.0.1:9292"]': JSON.stringify(
          containers.bootstrap.split(","),
        ),
        "holdfast-node": `${containers.name}-node`,
        holdfast_controllers: `${containers.name}_controllers`,
        ...edits,
      });
      return project.run("npm", ["test"], { folder });
    });
  }

  test("kill-leader passes", async () => {
    const { exitCode, stdout, stderr } = await runKillLeader();
    expect(stdout + stderr).toMatch(/Tests +1 passed/);
    expect(exitCode).toBe(0);
  });

  test("kill-leader lists lost orders with acks=1 and no idempotence", async () => {
    const { exitCode, stdout, stderr } = await runKillLeader({
      "acks: -1": "acks: 1",
      "idempotent: true": "idempotent: false",
    });
    expect(stdout + stderr).toMatch(LOST_IDS);
    expect(exitCode).toBe(1);
  });

  test("testcontainers passes", async () => {
    await docker("tag", "holdfast", "holdfast:8.0.0");
    const env = TESTCONTAINERS_ENV;
    const folder = await project.copyExample("testcontainers");
    expect(await project.outputOf("npm", ["test"], { folder, env })).toMatch(/\bpass 2$/m);
  });

  test("the stock KafkaContainer of Testcontainers for Python serves a producer and a group", async () => {
    await docker("tag", "holdfast", "holdfast:8.0.0");
    const source = resolve("test/e2e/docker/testcontainers-python");
    await project.outputOf("python3", ["-m", "venv", "venv"]);
    await project.outputOf("venv/bin/pip", ["install", "-r", `${source}/requirements.txt`]);
    const env = TESTCONTAINERS_ENV;
    const output = await project.outputOf("venv/bin/python", [`${source}/round_trip.py`], { env });
    expect(output).toMatch(/^order 17$/m);
  });
});

/** Returns the packages that an example needs besides Holdfast, as `NAME@VERSION`. */
async function packagesOf(example: string): Promise<string[]> {
  const manifest = await readFile(`examples/${example}/package.json`, "utf8");
  const { devDependencies } = JSON.parse(manifest) as { devDependencies: Record<string, string> };
  return Object.entries(devDependencies)
    .filter(([name]) => name !== "holdfast-kafka")
    .map(([name, version]) => `${name}@${version}`);
}
