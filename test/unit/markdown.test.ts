import { expect, test } from "vitest";
import { scriptOf } from "../support/markdown.ts";
import { runProgram } from "../support/programs.ts";

// The tests of the README and the starts prove nothing if their script overlooks a failure.
test.each([
  ["true", 0],
  ["false", 1],
  ["false && true", 1],
  ["sh -c 'exit 3' \\\n  # exits with 3", 0],
  ["true  # exits with 3", 1],
  ["sh -c 'exit 4'  # exits with 3", 1],
])("the script of a page with the command %j exits with %d", async (command, exitCode) => {
  const script = scriptOf([{ language: "sh", title: undefined, text: `${command}\ntrue\n` }]);
  expect(await runProgram("bash", ["-c", script])).toMatchObject({ exitCode });
});
