import { expect, test } from "vitest";
import type { DecodedRecord } from "../../../../src/console/server/records/batches.ts";
import { matcherOf } from "../../../../src/console/server/records/format.ts";

function finds(text: string, value: string): boolean {
  const record = { key: Buffer.alloc(0), value: Buffer.from(value), headers: [] };
  return matcherOf({ text })(record as unknown as DecodedRecord);
}

test.for([
  ["ΟΔΟΣ", "ΟΔΟΣΑ", true],
  ["οδος", "ΟΔΟΣΑ", true],
  ["Σ", "οδος", true],
  ["STRASSE", "Straße", true],
  ["48656c6C6f", "Hello", true],
  ["c3a4", "ä", true],
  ["48656c6c6f", "hello", false],
  ["20", "a b", false],
] as const)("a search for %j in the value %j gives %s", ([text, value, isFound]) => {
  expect(finds(text, value)).toBe(isFound);
});

test("a search finds each letter by its other cases, as a regular expression does", () => {
  const letters = Array.from({ length: 0x2_0000 }, (_, code) => String.fromCodePoint(code)).filter(
    (each) => /\p{Changes_When_Casemapped}/u.test(each),
  );
  const all = letters.join("");
  const missed = letters.flatMap((letter) =>
    all
      .match(new RegExp(letter, "giu"))!
      .filter((other) => !finds(`x${letter}`, `x${other}x`))
      .map((other) => `${letter} ${other}`),
  );
  expect(missed).toEqual([]);
});
