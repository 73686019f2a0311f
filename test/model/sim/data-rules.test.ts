import { expect, test } from "vitest";
import { DATA_RULES, RULES } from "../../../src/sim/runtime/check-result.ts";

test("every replication invariant has a check", () => {
  const ids = Array.from({ length: 20 }, (_, index) => `R-${index + 1}`);
  expect(Object.keys({ ...RULES, ...DATA_RULES })).toEqual(expect.arrayContaining(ids));
});
