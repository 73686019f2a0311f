import { expect, test } from "vitest";
import { bootstrapServersOf } from "../../../../../src/harness/targets/external/options.ts";

test("a target may list several addresses, also of IPv6", () => {
  expect(bootstrapServersOf({ target: "staging:9093, [::1]:9092" })).toEqual([
    { host: "staging", port: 9093 },
    { host: "::1", port: 9092 },
  ]);
});

test.for([
  [{ target: "kafak" }, 'Invalid target "kafak". Pass holdfast, kafka, or the HOST:PORT'],
  [{ target: "a:1,::1:9092" }, 'Invalid target "::1:9092"'],
  [{ target: "alice:hunter22@staging:9092" }, "Invalid target. Pass"],
  [{ target: "a:1", topics: {} }, "topics does not apply to the target a:1: Holdfast creates no"],
  [{ target: "a:1", security: {} }, "come from commandConfig"],
] as const)("rejects %j", ([spec, message]) => {
  expect(() => bootstrapServersOf(spec)).toThrow(message);
});
