import { mkdir, symlink } from "node:fs/promises";
import { join, resolve } from "node:path";
import { expect, test } from "vitest";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { codeBlocksOf } from "../../support/markdown.ts";
import { follow } from "../docs/follow.ts";

const PACKAGES = {
  "holdfast-kafka": ".",
  kafkajs: "node_modules/kafkajs",
  vitest: "node_modules/vitest",
};

test("the guide's test that expects NOT_ENOUGH_REPLICAS passes", { timeout: 180_000 }, async () => {
  const sample = codeBlocksOf("docs/testing/faults.md").find(
    ({ title }) => title === "min-isr.test.mjs",
  )!;
  const command = {
    ...sample,
    language: "sh",
    title: undefined,
    text: "node node_modules/vitest/vitest.mjs run",
  };
  await withTemporaryFolder(async (folder) => {
    await mkdir(join(folder, "node_modules"));
    for (const [name, path] of Object.entries(PACKAGES))
      await symlink(resolve(path), join(folder, "node_modules", name));
    expect(await follow([sample, command], folder, { NO_COLOR: "1" })).toMatch(/Tests +1 passed/);
  });
});
