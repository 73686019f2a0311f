// docs/reference/stability.md may promise only names that exist. scripts/api-reference.mjs checks the names for Node.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { kebabCase } from "../../src/kit/control/api/names.ts";
import { OPERATIONS } from "../../src/kit/control/api/operations.ts";

const page = readFileSync("docs/reference/stability.md", "utf8");

test("each stable cluster operation exists", () => {
  const table = page.split("\n### Cluster operations\n")[1]!.split("\n## ")[0]!;
  const operations = Object.keys(OPERATIONS).map(kebabCase);
  expect(namesIn(table, "").filter((name) => !operations.includes(name))).toEqual([]);
});

test.each([
  { binding: "pytest", folder: "packages/python/src/holdfast_kafka" },
  { binding: "JUnit", folder: "packages/java/src/main/java/dev/holdfast/junit" },
])("each stable name for $binding is in its package", ({ binding, folder }) => {
  const source = readdirSync(folder)
    .filter((name) => /\.(py|java)$/.test(name))
    .map((name) => readFileSync(join(folder, name), "utf8"))
    .join("\n");
  const isDefined = (name: string) =>
    new RegExp(`(def|class|record|interface|self\\.) ?${name}\\b| ${name}[(:]`).test(source);
  expect(namesIn(page, binding).filter((name) => !isDefined(name))).toEqual([]);
});

/** Returns the names in the second column of the table rows that start with `kind`. */
function namesIn(text: string, kind: string): string[] {
  const names = text
    .split("\n")
    .filter((line) => line.startsWith(`| ${kind}`))
    .flatMap((row) => [...row.split("|")[2]!.matchAll(/`([\w-]+)`/g)].map((match) => match[1]!));
  expect(names).not.toEqual([]);
  return names;
}
