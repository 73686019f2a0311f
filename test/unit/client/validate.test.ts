import { expect, test } from "vitest";
import * as z from "zod";
import { parse } from "../../../src/client/validate.ts";

test.for<[z.ZodType, unknown, string]>([
  [z.int().min(0).min(1), -1, "must be at least 1"],
  [z.number().positive(), 0, "must be more than 0"],
  [z.number().max(1), 2, "must be at most 1"],
  [z.int(), 1.5, "must be a whole number"],
  [z.string().min(1), "", "must not be empty"],
  [z.array(z.string()).max(1), ["a", "b"], "must have a length of at most 1"],
  [z.int().max(5, "at most five fit"), 6, "at most five fit"],
])("a value beyond a limit gets one sentence with the limit: %#", ([schema, size, problem]) => {
  expect(() => parse("create", z.object({ size: schema }), { size })).toThrow(
    new RegExp(`^create: size: ${problem}$`),
  );
});
