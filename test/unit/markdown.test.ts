import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { withTemporaryFolder } from "../support/broker-process.ts";
import { codeBlocksOf, scriptOf, shellCommentsIn } from "../support/markdown.ts";
import { runProgram } from "../support/programs.ts";

function blocksIn(markdown: string) {
  return withTemporaryFolder(async (folder) => {
    const page = join(folder, "page.md");
    await writeFile(page, markdown);
    return codeBlocksOf(page);
  });
}

// The tests of the README and the starts prove nothing if their script overlooks a failure.
test.each([
  ["sh", "true", 0],
  ["sh", "false", 1],
  ["sh", "false && true", 1],
  ["sh exit=3", "true\nsh -c \\\n  'exit 3'", 0],
  ["sh exit=3", "true", 1],
  ["sh exit=3", "sh -c 'exit 4'", 1],
  ["sh exit=3", "sh -c 'exit 3'\nsh -c 'exit 3'", 3],
])("the script of a block `%s` with %j exits with %d", async (fence, commands, exitCode) => {
  const blocks = await blocksIn(`\`\`\`${fence}\n${commands}\n\`\`\`\n\n\`\`\`sh\ntrue\n\`\`\`\n`);
  expect(await runProgram("bash", ["-c", scriptOf(blocks)])).toMatchObject({ exitCode });
});

test("a block in a list item is read without its indentation", async () => {
  expect(await blocksIn("1. Run:\n\n   ```sh\n   npm test\n   ```\n")).toMatchObject([
    { language: "sh", text: "npm test\n" },
  ]);
});

test.each([
  ["# first\nls\n# second", ["# first", "# second"]],
  ["ls # Holdfast's files\nls;# Kafka's", ["# Holdfast's files", "# Kafka's"]],
  [`echo "it's" \\' # 'quoted'`, ["# 'quoted'"]],
  ["cat <<'END' # before\n# it's text\nEND\nls # after", ["# before", "# after"]],
  [`echo 'a # b' "a \\" # b" \\# $# \${#name} http://localhost/#top`, []],
])("the comments in %j are %j", (commands, comments) => {
  expect(shellCommentsIn(commands)).toEqual(comments);
});
