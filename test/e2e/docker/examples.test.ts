import { readFile } from "node:fs/promises";
import { afterAll, beforeAll, describe, expect, inject, test } from "vitest";
import { PackedProject } from "../../support/packed-package.ts";
import { Containers, docker } from "./containers.ts";

describe.skipIf(inject("dockerProblem") !== "")("the examples that use Docker", () => {
  let project: PackedProject;

  beforeAll(async () => {
    const manifest = await readFile("examples/testcontainers/package.json", "utf8");
    const { devDependencies } = JSON.parse(manifest) as {
      devDependencies: Record<string, string>;
    };
    // The install scripts would compile optional SSH add-ons.
    project = await PackedProject.install([
      ...Object.entries(devDependencies).map(([name, version]) => `${name}@${version}`),
      "--ignore-scripts",
    ]);
  });

  afterAll(() => project.remove());

  async function runTests(example: string, env: Record<string, string>): Promise<string> {
    const folder = await project.copyExample(example);
    return project.outputOf("npm", ["test"], { folder, env });
  }

  test("kill-leader passes", async () => {
    await Containers.with({}, async (containers) => {
      await containers.start();
      const output = await runTests("kill-leader", {
        COMPOSE_PROJECT_NAME: containers.name,
        KAFKA_BOOTSTRAP_SERVERS: containers.bootstrap,
      });
      expect(output).toMatch(/\bpass 1$/m);
    });
  });

  test("testcontainers passes", async () => {
    await docker("tag", "holdfast", "holdfast:8.0.0");
    // Ryuk, the container that cleans up after Testcontainers, would have to be pulled from a registry.
    const output = await runTests("testcontainers", { TESTCONTAINERS_RYUK_DISABLED: "true" });
    expect(output).toMatch(/\bpass 2$/m);
  });
});
