import { expect, test } from "vitest";
import {
  LineSplitter,
  MAX_LINE_LENGTH,
} from "../../../../../src/run/application/execution/lines.ts";

test("joins lines across chunks, and truncates one that is too long", () => {
  const splitter = new LineSplitter();
  const long = "x".repeat(MAX_LINE_LENGTH);
  const lines = ["a", "b\r\nc\n", long, long, "y\nd"].flatMap((text) => splitter.push(text));
  expect([...lines, ...splitter.end()]).toEqual(["ab", "c", long, "d"]);
});
