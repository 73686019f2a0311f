import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { PackedProject } from "../../support/packed-package.ts";

test("the fixture names the oldest Vitest that works", async () => {
  const project = await PackedProject.install(["vitest@3.2.7"]);
  onTestFinished(() => project.remove());
  const source = `
    import { test } from "holdfast-kafka/test";
    test.override({ clusterOptions: { nodes: 1 } });`;
  await writeFile(join(project.directory, "old.test.mjs"), source);
  const { stderr } = await project.run("npx", ["--no", "--", "vitest", "run"]);
  expect(stderr).toContain('"holdfast-kafka/test" needs Vitest 4.1 or later');
});
