import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { PLANTED_DATA_BUGS } from "./planted-data-bugs.ts";
import { PLANTED_GROUP_BUGS } from "./planted-group-bugs.ts";
import { PLANTED_QUORUM_BUGS } from "./planted-quorum-bugs.ts";
import { PLANTED_TRANSACTION_BUGS } from "./planted-transaction-bugs.ts";

test.each([
  ...PLANTED_DATA_BUGS,
  ...PLANTED_GROUP_BUGS,
  ...PLANTED_QUORUM_BUGS,
  ...PLANTED_TRANSACTION_BUGS,
])("$name: its snippet occurs exactly once in the source file", ({ file, from }) => {
  expect(readFileSync(join("src", file), "utf8").split(from)).toHaveLength(2);
});
