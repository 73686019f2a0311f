import { expect, test } from "vitest";
import { parseBlockedLinks } from "../../../../src/server/process/peer-faults.ts";

test("parses node ids and wildcards", () => {
  expect(
    parseBlockedLinks([
      { from: 1, to: 2 },
      { from: "*", to: 3 },
    ]),
  ).toEqual([
    { from: 1, to: 2 },
    { from: null, to: 3 },
  ]);
});

test.each([
  [{}, "must be a JSON list of blocked links"],
  [[{ from: 1 }], 'entry 1: to must be a node id or "*", but is missing'],
  [
    [
      { from: 1, to: 2 },
      { from: "two", to: 1 },
    ],
    'entry 2: from must be a node id or "*", but is "two"',
  ],
  [[{ from: 1, to: 2, dealy: 5 }], "entry 1: unknown field dealy"],
])("rejects %j with an explanation", (value, message) => {
  expect(() => parseBlockedLinks(value)).toThrow(message);
});
