import { mkdir, symlink } from "node:fs/promises";
import { join, resolve } from "node:path";
import { expect, inject, test } from "vitest";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { codeBlocksOf } from "../../support/markdown.ts";
import { follow } from "./follow.ts";

test.each(["node", "python", "java"])(
  "the start for %s catches the loss, and passes with the fix",
  // An installation, and two default runs of a service.
  { timeout: 25 * 60_000 },
  async (language) => {
    await withTemporaryFolder(async (folder) => {
      const [checkout, project] = [join(folder, "checkout"), join(folder, "project")];
      await Promise.all([mkdir(checkout), mkdir(project)]);
      await symlink(inject("artifactsDirectory"), join(checkout, "artifacts"));
      await symlink(resolve("examples"), join(checkout, "examples"));
      const blocks = codeBlocksOf(`docs/testing/start-${language}.md`);
      const output = await follow(blocks, project, {
        HOLDFAST: checkout,
        HOLDFAST_CACHE_DIR: join(folder, "cache"),
        ...(language === "java" && mavenHomeIn(folder)),
      });
      expect(output).toMatch(/^FAILED: [^]*^PASSED: /m);
    });
  },
);

/** The page writes to ~/.m2, which must not be the developer's. Java ignores HOME, and takes `user.home` instead. */
function mavenHomeIn(folder: string): Record<string, string> {
  return { HOME: folder, MAVEN_OPTS: `-Duser.home=${folder}` };
}
