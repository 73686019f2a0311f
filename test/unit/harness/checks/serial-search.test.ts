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

const NAMES = ["ann", "bob", "cy", "dee", "eve", "flo"];
const each = (lineOf: (id: number, name: string) => string) =>
  NAMES.map((name, at) => lineOf(at + 1, name));
const SAVED = each((id, name) => `saved order ${id} for ${name}`);

test.for<[string, boolean, string[]]>([
  ["saved order 7 for gus", true, SAVED],
  [
    "gus paid order 7 in GUS",
    true,
    each((id, name) => `${name} paid order ${id} in ${name.toUpperCase()}`),
  ],
  ["lost order 7 for gus", false, SAVED],
  ["queued order 7 for gus", false, SAVED],
  ["saved order 7 for gus, rolled back", false, SAVED],
  ["order 7 receipt null", false, each((id, name) => `order ${id} receipt ${name}`)],
  ["order 7 bounced", false, each((id, name) => `order ${id} ${name}`)],
  ["order 7 is void", false, each((id) => `order ${id} is ${id % 6 === 0 ? "free" : "paid"}`)],
  ["order 7 is void", false, NAMES.flatMap((stage) => each((id) => `order ${id} is ${stage}`))],
])("among sentences whose words vary, %j has an id for certain: %s", ([line, isCertain, first]) => {
  const [ids, decoder] = [["1", "2", "3", "4", "5", "6", "7"], new Decoder()];
  const [matcher, deliveries] = [IdMatcher.of(ids, decoder), { ids, isOwed: () => true }];
  const search = new SerialSearch({ matcher, decoder, deliveries, pointer: "/id" });
  for (const output of first) search.find(output);
  search.learn({ isFinal: false });
  const ambiguous = new Set<number>();
  expect([search.find(line, ambiguous), [...ambiguous]]).toEqual(isCertain ? [[6], []] : [[], [6]]);
});
