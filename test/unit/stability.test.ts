// docs/reference/stability.md may promise only names that exist, and that the README, a guide or an example uses. The
// other reference pages are generated from the code, so a name exists if they define it.
import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";

const read = (path: string) => readFileSync(path, "utf8");

/** The text of the guides, the examples in JavaScript, the README, and the control API's page above its generated table. */
const guides = ["docs/broker", "docs/testing", "examples"]
  .flatMap((folder) =>
    readdirSync(folder, { recursive: true, encoding: "utf8" }).map((path) => `${folder}/${path}`),
  )
  .filter((path) => /\.(md|m?js)$/.test(path) && !/\/(node_modules|software|\.venv)\//.test(path))
  .concat("README.md")
  .map(read)
  .concat(read("docs/reference/control-api.md").split("\n## Operations\n")[0]!)
  .join("\n");

test("each stable function exists, and is used", () => {
  const names = promisedIn("### Node", "Functions");
  expect(absentFrom(read("docs/reference/api.md"), "### NAME\\(", names)).toEqual([]);
  expect(absentFrom(guides, "\\bNAME\\(", names)).toEqual([]);
});

test.each(["Cluster", "ClusterNode"])("each stable member of %s exists, and is used", (type) => {
  const names = promisedIn("### Node", `\`${type}\``);
  expect(absentFrom(sectionOf("api.md", `### ${type}`), "(# |`)NAME\\b", names)).toEqual([]);
  expect(absentFrom(guides, "\\.NAME\\b", names)).toEqual([]);
});

test("each stable cluster operation exists, and is used in some binding", () => {
  const names = promisedIn("### Cluster operations");
  expect(absentFrom(sectionOf("control-api.md", "## Operations"), "\\| `NAME`", names)).toEqual([]);
  const withoutCommand = absentFrom(guides, "(cluster |/v1/|`)NAME(?![\\w-])", names);
  expect(absentFrom(guides, "\\.NAME\\(", withoutCommand.map(nodeMethodOf))).toEqual([]);
});

/** Returns the name of the method that performs an operation in Node. */
function nodeMethodOf(operation: string): string {
  const renamed: Record<string, string> = {
    "find-node": "leaderOf",
    fault: "hits",
    "remove-fault": "remove",
  };
  return (
    renamed[operation] ?? operation.replace(/-(\w)/g, (_, letter: string) => letter.toUpperCase())
  );
}

/** Returns the names in the second column of the table below a heading, from the rows that start with `kind`. */
function promisedIn(heading: string, kind = ""): string[] {
  const names = sectionOf("stability.md", heading)
    .split("\n")
    .filter((line) => line.startsWith(`| ${kind}`))
    .flatMap((row) => row.split("|")[2]!.match(/(?<=`)[\w-]+(?=`)/g) ?? []);
  expect(names).not.toEqual([]);
  return names;
}

/** Returns the text below a heading of a reference page, up to the next heading of that level or above. */
function sectionOf(page: string, heading: string): string {
  const nextHeading = new RegExp(`\n#{2,${heading.indexOf(" ")}} `);
  return read(`docs/reference/${page}`).split(`\n${heading}\n`)[1]!.split(nextHeading)[0]!;
}

/** Returns the names for which `text` does not match `pattern`, in which NAME stands for the name. */
function absentFrom(text: string, pattern: string, names: readonly string[]): string[] {
  return names.filter((name) => !new RegExp(pattern.replace("NAME", name)).test(text));
}
