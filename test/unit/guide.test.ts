// The documents show the files of examples/kill-tests, which test/e2e/package/guide.test.ts runs.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { codeBlocksOf, linksOf } from "../support/markdown.ts";

const EXAMPLE = "examples/kill-tests";
const PAGES = ["clusters", "recipes", "client-traps"].map((name) => `docs/testing/${name}.md`);
const BLOCKS = PAGES.flatMap((page) => codeBlocksOf(page));
const read = (name: string) => readFileSync(join(EXAMPLE, name), "utf8");

/** Returns the text of each code block that has a file name, by that name. */
function filesOn(page: string): Record<string, string> {
  return Object.fromEntries(
    codeBlocksOf(page).flatMap(({ title, text }) => (title === undefined ? [] : [[title, text]])),
  );
}

test("the guide shows a whole file as it is in the example, and only once", () => {
  const shown = BLOCKS.filter(({ title }) => title !== undefined);
  for (const { title, text } of shown) expect(text).toBe(read(title!));
  expect(new Set(shown.map(({ title }) => title)).size).toBe(shown.length);
});

test("an excerpt has consecutive lines of its file, apart from their indentation and a gap at each `// …`", () => {
  const excerpts = BLOCKS.filter(({ from }) => from !== undefined);
  expect(excerpts).not.toEqual([]);
  const unindent = (text: string) => text.replace(/^ +/gm, "");
  for (const { from, text } of excerpts) {
    let rest = `\n${unindent(read(from!))}`;
    for (const lines of unindent(text).split("// …\n")) {
      expect(rest).toContain(`\n${lines}`);
      rest = rest.slice(rest.indexOf(`\n${lines}`) + lines.length);
    }
  }
});

test("the guide shows each file of the example whole, or links to it", () => {
  const known = [
    ...BLOCKS.map(({ title }) => title),
    ...linksOf(PAGES).map(({ link }) => link.split(`${EXAMPLE}/`)[1]),
  ];
  const names = readdirSync(EXAMPLE).filter((name) => name.endsWith(".js"));
  expect(names.filter((name) => !known.includes(name))).toEqual([]);
});

test("the first test of a consumer is a quick run, in at most twelve lines", () => {
  const { text } = codeBlocksOf("docs/testing/recipes.md").find(({ from }) => from !== undefined)!;
  expect(text).toMatch(/^test\(.*await run\(.*faults: \["quick"\].*toHaveNoDataLoss.*^\}\);\n$/ms);
  expect(text.trimEnd().split("\n").length).toBeLessThanOrEqual(12);
});

test("the README shows the first test, in at most 14 lines", () => {
  expect(read("kill-leader.test.js").trimEnd().split("\n").length).toBeLessThanOrEqual(14);
  expect(filesOn("README.md")["kill-leader.test.js"]).toBe(read("kill-leader.test.js"));
});
