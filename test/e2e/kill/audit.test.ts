import { expect, test } from "vitest";
import { auditPartitions } from "./audit.ts";

/** A partition that acknowledged one value at offset 0, and whose log holds `values`. */
function partition(acked: number, values: readonly number[]) {
  return {
    runs: [{ first: acked, last: acked, offset: 0, endedMs: 1 }],
    found: values.map((value, offset) => ({ offset, key: "", value })),
  };
}

test.each([
  ["nothing for intact logs", [0], [1], { lost: [], duplicated: [] }],
  ["a loss in the last partition", [0], [], { lost: [1] }],
  ["records in the wrong partition", [1], [0], { lost: [0, 1] }],
  ["a copy in another partition", [0], [1, 0], { duplicated: [0] }],
])("auditPartitions reports %s", (_name, first, second, expected) => {
  expect(auditPartitions([partition(0, first), partition(1, second)])).toMatchObject(expected);
});
