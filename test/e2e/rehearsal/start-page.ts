import { join } from "node:path";
import { expect } from "vitest";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { codeBlocksOf } from "../../support/markdown.ts";
import { expectExcerpts } from "../docs/excerpts.ts";
import { follow } from "../docs/follow.ts";
import type { Rehearsal } from "./rehearsal.ts";

/** A package file that a page installs while the package is not published. */
const BUILT_PACKAGE = /"\$ARTIFACTS"\/holdfast[-_]kafka-\S+/;

/** Follows the start page of a language in an empty directory, as a user who installs from the rehearsal's registries. */
export async function expectStartPageToWork(rehearsal: Rehearsal, language: string): Promise<void> {
  const blocks = codeBlocksOf(`docs/testing/start-${language}.md`).map((block) => ({
    ...block,
    text: block.text.replace(BUILT_PACKAGE, "holdfast-kafka"),
  }));
  // The page has one command of `holdfast run`, and shows its verdict.
  const verdicts = blocks.flatMap(({ text }) => text.match(/^(PASSED|FAILED): /gm) ?? []);
  expect(verdicts).toHaveLength(1);
  const prefix = join(rehearsal.folder, language);
  await withTemporaryFolder(async (project) => {
    const output = await follow(blocks, project, {
      ...rehearsal.user,
      npm_config_prefix: prefix,
      PATH: `${prefix}/bin:${process.env["PATH"]}`,
      HOLDFAST_CACHE_DIR: join(prefix, "cache"),
    });
    // The log is the source of the output that the page shows.
    console.log(output);
    expect(output).toMatch(new RegExp(`^${verdicts[0]}`, "m"));
    for (const block of blocks) if (block.language === "text") expectExcerpts(output, block);
  });
}
