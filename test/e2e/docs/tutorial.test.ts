import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { codeBlocksOf } from "../../support/markdown.ts";
import { outputOf } from "../../support/programs.ts";
import { expectExcerpts } from "./excerpts.ts";
import { follow } from "./follow.ts";

// Follows the tutorial block by block: saves its files, applies its diffs, runs its commands, and compares their output
// with the page. The test prints the whole output, from which to update the page.

const SIX_RUNS = { timeout: 60 * 60_000 };

test("the tutorial finds three losses in its order, and ends with a pass", SIX_RUNS, async () => {
  await withTemporaryFolder(async (folder) => {
    await outputOf("node", ["scripts/tarball.mjs", folder]);

    let output = "";
    const verdicts: string[] = [];
    for (const block of codeBlocksOf("docs/testing/tutorial.md")) {
      if (block.language === "text") expectExcerpts(output, block);
      else if (block.language === "diff") await applyDiff(join(folder, block.title!), block.text);
      else {
        output = await follow([block], folder, { ARTIFACTS: folder });
        process.stdout.write(output);
        verdicts.push(...(output.match(/^(PASSED|FAILED|INCONCLUSIVE)/gm) ?? []));
      }
    }
    expect(verdicts).toEqual(["INCONCLUSIVE", "FAILED", "PASSED", "FAILED", "FAILED", "PASSED"]);
  });
});

/** Applies one hunk without a header, which must fit exactly one position in the file. */
async function applyDiff(file: string, diff: string): Promise<void> {
  const before = diff.replace(/^\+.*\n|^[ -]/gm, "");
  const after = diff.replace(/^-.*\n|^[ +]/gm, "");
  const parts = (await readFile(file, "utf8")).split(before);
  expect(parts, diff).toHaveLength(2);
  await writeFile(file, parts.join(after));
}
