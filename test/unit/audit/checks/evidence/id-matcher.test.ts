import { describe, expect, test } from "vitest";
import { type Content, IdMatcher } from "../../../../../src/audit/checks/evidence/id-matcher.ts";

const UUID = "123e4567-e89b-12d3-a456-426614174000";
const FED = "31234567890120";

function search(origin: "fed" | "reported", ids: readonly string[], content: Content) {
  const matcher = new IdMatcher(origin);
  for (const id of ids) matcher.add(id);
  const ambiguous = new Set<number>();
  const found = matcher.find(content, ambiguous);
  const doubtful = [...ambiguous].filter((index) => !found.includes(index));
  return [...found.map((index) => ids[index]), ...doubtful.map((index) => `${ids[index]}?`)];
}

test.each([
  ["4711-12", []],
  ["14711-1 4711-1a", []],
  ['{"id":"4711-1","again":"4711-1"}', ["4711-1"]],
  ["order_4711-1.", ["4711-1"]],
  ["4711-1-2", ["4711-1-2"]],
  ["größe (7) 4711-1", ["größe (7)", "4711-1"]],
  [`H${UUID}8`, [UUID]],
  [`G${UUID}`, [UUID]],
  [`{"id":"${UUID.toUpperCase()}"}`, [UUID]],
])("finds reported ids as whole tokens in %s", (text, found) => {
  expect(search("reported", ["4711-1", "4711-1-2", "größe (7)", UUID], text)).toEqual(found);
});

test.each([
  [`order${FED}x ${FED}`, [FED]],
  [`{"id":${FED}.0}`, [FED]],
  ['{"id":3.123456789012E13}', [FED]],
  ["3.123456789012e+13", [FED]],
  [`${FED.slice(1)} ${FED.slice(0, -1)}`, []],
])("finds a fed id in %s", (text, found) => {
  expect(search("fed", [FED], text)).toEqual(found);
});

describe("an id in a stored record", () => {
  const REGISTRY_HEADER = "\0\0\0\0\x01";
  const avro = (id: string) => REGISTRY_HEADER + String.fromCharCode(2 * id.length) + id;
  const protobuf = (id: string) => `\n${String.fromCharCode(id.length)}${id}`;
  const numbered = (prefix: string) => [3, 36, 123, 1236, 12367].map((n) => `${prefix}${n}`);

  test.for(Object.entries({ avro, protobuf }))(
    "finds an id in %s before any byte",
    ([, encode]) => {
      for (let byte = 0; byte < 256; byte += 1) {
        const recordOf = (id: string) => [null, Buffer.from([...Buffer.from(encode(id)), byte])];
        expect(search("fed", [FED], recordOf(FED))).toEqual([FED]);
        for (const id of numbered("order-"))
          expect(search("reported", numbered("order-"), recordOf(id))).toEqual([id]);
      }
    },
  );

  // The id is 0x1c685d52e4c8.
  test.each([
    ["a varint", "c8c9cbea858d07"],
    ["a zigzag varint", "909397d58b9a0e"],
    ["a big-endian integer", "00001c685d52e4c8"],
    ["a little-endian integer", "c8e4525d681c0000"],
    ["a big-endian double", "42bc685d52e4c800"],
    ["a little-endian double", "00c8e4525d68bc42"],
    ["an Avro decimal", "0c1c685d52e4c8"],
    ["a binary {uuid}", "0123456789ab4cde80001c685d52e4c8"],
  ])("finds a fed id as %s between any bytes, and not its neighbours", (_, hex) => {
    const ids = [-1, 0, 1].map((distance) => String(Number(FED) + distance));
    for (let byte = 0; byte < 256; byte += 1) {
      const bytes = Buffer.from([byte, ...Buffer.from(hex, "hex"), byte]);
      expect(search("fed", ids, [bytes])).toEqual([FED]);
    }
  });

  test("finds a fed id between digits", () => {
    expect(search("fed", [FED], `10${FED}48`)).toEqual([FED]);
  });

  test.each([
    ["a length that may be a line break", `${avro("ord-3")}6`, ["ord-36?", "ord-3?"]],
    ["no length", "\0Xord-3Y", ["ord-3?"]],
    ["no length, and a longer id", "\0ord-36", ["ord-36", "ord-3?"]],
  ])("a match in binary data with %s is ambiguous", (_, text, found) => {
    expect(search("reported", numbered("ord-"), text)).toEqual(found);
  });

  test.each([
    ["text", ["key", null, "id:\nord-36"]],
    ["JSON behind a binary header", `${REGISTRY_HEADER}{"id":"ord-36"}`],
  ])("an id in %s does not stand for a shorter one", (_, text) => {
    expect(search("reported", numbered("ord-"), text)).toEqual(["ord-36"]);
  });
});

test("a location is in the value of a record, and in any field of a request", () => {
  const matcher = IdMatcher.of(["1", "2", "3"]);
  const fields = ["1", Buffer.from("2"), "3"];
  expect(matcher.at(["column:1"], { isTopic: true }).find(fields)).toEqual([1]);
  expect(matcher.at(["column:1"], { isTopic: false }).find(fields)).toEqual([0, 1, 2]);
});
