import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { KAFKA_SWITCHES } from "../../../../src/server/config/switches.ts";

const PAGE = "docs/reference/differences.md";
const NAMES = Object.keys(KAFKA_SWITCHES);

test("differences.md has a row for each switch (UPDATE=1 rewrites them)", () => {
  const switchRows = /(?<=<a id="switches">.*\n)(?:\| (?!<a ).*\n)+/;
  const rows = Object.entries(KAFKA_SWITCHES)
    .map(
      ([name, { situation, off, on }]) =>
        `| ${situation} | ${on} | ${off} | \`durable\` (\`${name}\`) |\n`,
    )
    .join("");
  if (process.env["UPDATE"] === "1") writeFileSync(PAGE, read(PAGE).replace(switchRows, rows));
  expect(switchRows.exec(read(PAGE))?.[0]).toBe(rows);
});

test("each row of differences.md holds in both profiles, or names its switch", () => {
  const [, table] = read(PAGE).split("## Intentional differences");
  const rows = table!.match(/^\| (?!Case \||---|<a ).*/gm)!;
  const withSwitch = `(\`durable\`|Both, in part) \\(\`(${NAMES.join("|")})\`\\)`;
  const lastCell = new RegExp(`\\| (Both|Both ⚠|${withSwitch}) \\|$`);
  expect(rows.filter((row) => !lastCell.test(row))).toEqual([]);
});

test("the broker reads every switch", () => {
  const code = brokerFiles().map(codeOf).join("\n");
  expect(NAMES.filter((name) => !code.includes(name))).toEqual([]);
});

test("the broker imitates Kafka only through switches", () => {
  expect(
    brokerFiles().filter((path) => /[=!]== "(kafka|durable|holdfast)"/.test(codeOf(path))),
  ).toEqual([]);
});

/** Returns the paths of the broker's source files, apart from the table itself. */
function brokerFiles(): string[] {
  return readdirSync("src/server", { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".ts") && name !== "config/switches.ts")
    .map((name) => `src/server/${name}`);
}

/** Returns a source file without its comment lines. */
function codeOf(path: string): string {
  return read(path).replace(/^ *(\/\/|\/?\*).*/gm, "");
}

function read(path: string): string {
  return readFileSync(path, "utf8");
}
