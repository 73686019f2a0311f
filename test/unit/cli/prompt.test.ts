import { expect, test } from "vitest";
import { wordsOf } from "../../../src/cli/cluster/prompt.ts";

test.each([
  ["  kill   2 ", ["kill", "2"]],
  ["", []],
  ["kill 2 # the leader", ["kill", "2"]],
  [`kill coordinator:"my group" '#1'`, ["kill", "coordinator:my group", "#1"]],
  [
    "inject-disk-fault 1 error --path 'orders-0/*.log'",
    ["inject-disk-fault", "1", "error", "--path", "orders-0/*.log"],
  ],
])("the prompt splits %j into words like a shell", (line, words) => {
  expect(wordsOf(line)).toEqual(words);
});
