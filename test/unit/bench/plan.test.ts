import { expect, test } from "vitest";
import { alternatingRounds } from "../../bench/plan.ts";

test("the system that goes first alternates from round to round", () => {
  expect(alternatingRounds(3).join(" ")).toBe("kafka holdfast holdfast kafka kafka holdfast");
});
