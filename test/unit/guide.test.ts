// The documents show the files of examples/kill-tests, which test/e2e/package/guide.test.ts runs.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { codeBlocksOf } from "../support/markdown.ts";

const EXAMPLE = "examples/kill-tests";
const read = (name: string) => readFileSync(join(EXAMPLE, name), "utf8");

/** Returns the text of each code block that has a file name, by that name. */
function filesOn(page: string): Record<string, string> {
  return Object.fromEntries(
    codeBlocksOf(page).flatMap(({ title, text }) => (title === undefined ? [] : [[title, text]])),
  );
}

test("the guide's three pages show exactly the example's files", () => {
  const names = readdirSync(EXAMPLE).filter((name) => name.endsWith(".js"));
  const files = Object.fromEntries(names.map((name) => [name, read(name)]));
  const pages = ["clusters", "recipes", "client-traps"].map((name) => `docs/testing/${name}.md`);
  const shown = pages.flatMap((page) => Object.entries(filesOn(page)));
  expect(Object.fromEntries(shown)).toEqual(files);
  expect(shown).toHaveLength(names.length);
});

test.each(["README.md", "docs/testing/start-node.md"])("%s shows the first test", (page) => {
  expect(filesOn(page)["kill-leader.test.js"]).toBe(read("kill-leader.test.js"));
});
