import { expect, test } from "vitest";
import { type Content, IdMatcher } from "../../../../src/harness/checks/evidence/id-matcher.ts";
import { SerialSearch } from "../../../../src/harness/checks/evidence/serial-search.ts";
import { Decoder } from "../../../../src/harness/codecs/decoder.ts";

test.for<[Content, number[], number[]]>([
  ["1", [0], []],
  // The key may be the number of a customer.
  [["1", '{"order":2}'], [], [0, 1]],
])("the only output %j has the inputs %j, and may have %j", ([content, found, possible]) => {
  const [ids, decoder] = [["1", "2"], new Decoder()];
  const matcher = new IdMatcher("reported", decoder);
  for (const id of ids) matcher.add(id);
  const deliveries = { ids, isOwed: () => true };
  const search = new SerialSearch({ matcher, decoder, deliveries, pointer: "/id" });
  search.find(content);
  search.learn({ isFinal: true });
  const ambiguous = new Set<number>();
  expect([search.find(content, ambiguous), [...ambiguous]]).toEqual([found, possible]);
});

test("a column of small numbers that fits the first outputs is ruled out by later ones", () => {
  const [ids, decoder] = [Array.from({ length: 30 }, (_, at) => String(at + 1)), new Decoder()];
  const matcher = new IdMatcher("reported", decoder);
  for (const id of ids) matcher.add(id);
  const deliveries = { ids, isOwed: () => true };
  const search = new SerialSearch({ matcher, decoder, deliveries, pointer: "/id" });
  const rows = ids.map((id) => `${(Number(id) % 5) + 1}|${id}`);
  for (const count of [8, 30]) {
    for (const row of rows.slice(0, count)) search.find(row);
    search.learn({ isFinal: false });
  }
  const ambiguous = new Set<number>();
  expect([search.find("3|17", ambiguous), [...ambiguous]]).toEqual([[16], []]);
});

test("a sentence with a new word is ambiguous, even where the words have varied", () => {
  const regions = ["emea", "apac", "latam", "nordics", "iberia", "dach"];
  const [ids, decoder] = [["1", "2", "3", "4", "5", "6", "7"], new Decoder()];
  const [matcher, deliveries] = [IdMatcher.of(ids, decoder), { ids, isOwed: () => true }];
  const search = new SerialSearch({ matcher, decoder, deliveries, pointer: "/id" });
  for (const [at, region] of regions.entries()) search.find(`routed order ${at + 1} to ${region}`);
  search.learn({ isFinal: false });
  const ambiguous = new Set<number>();
  expect([search.find("routed order 7 to dlq", ambiguous), [...ambiguous]]).toEqual([[], [6]]);
});
