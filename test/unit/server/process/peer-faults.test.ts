import { expect, test } from "vitest";
import { parseBlockedLinks } from "../../../../src/server/process/peer-faults.ts";

test("a file of cuts names nodes, or any", () => {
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
  [{}, "it must be a list of cuts"],
  [[{ from: 1 }], 'cut 1: to is missing, must be a node\'s id or "*"'],
  [
    [
      { from: 1, to: 2 },
      { from: "two", to: 1 },
    ],
    'cut 2: from is "two"',
  ],
  [[{ from: 1, to: 2, dealy: 5 }], "cut 1: dealy is not known"],
])("%j is refused with what is wrong", (value, message) => {
  expect(() => parseBlockedLinks(value)).toThrow(message);
});
