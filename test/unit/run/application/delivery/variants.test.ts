import { expect, test } from "vitest";
import { Inputs } from "../../../../../src/run/application/delivery/feeds/inputs.ts";
import {
  lineOf,
  lineVariantsOf,
  valueOf,
} from "../../../../../src/run/application/delivery/feeds/variants.ts";

const inputsOf = (value: string) => new Inputs({ key: null, value, headers: {} });

test("JSON can be truncated, mistyped and padded, and plain text can only be empty", () => {
  const inputs = inputsOf('{"id":{id},"name":"a"}');
  expect(lineVariantsOf(inputs)).toEqual(["empty", "truncated", "wrong-type", "large"]);
  expect(lineOf(inputs, "7", "truncated")).toBe('{"id":7,"n');
  expect(lineOf(inputs, "7", "wrong-type")).toBe('{"id":"invalid","name":[0]}');
  expect(JSON.parse(lineOf(inputs, "7", "large"))).toEqual({ id: 7, name: "a" });
  expect(lineVariantsOf(inputsOf("order {id}"))).toEqual(["empty"]);
});

test("an unknown schema id replaces only the id", () => {
  const value = Buffer.from("0000000001beef", "hex");
  expect(valueOf(inputsOf("{id}"), "7", value, "unknown-schema").toString("hex")).toBe(
    "007ffffffebeef",
  );
});
