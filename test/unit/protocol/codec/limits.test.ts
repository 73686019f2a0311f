import { expect, test } from "vitest";
import { APIS } from "../../../../src/protocol/apis.ts";
import { codecFor } from "../../../../src/protocol/codec/codec.ts";
import {
  checkLimits,
  LONG_ENTRY_LENGTH,
  MAX_ENTRIES,
  MAX_LONG_ENTRIES,
  MAX_STRING_BYTES,
} from "../../../../src/protocol/codec/limits.ts";

/** Checks an OffsetFetch request with `topicCount` topics of `partitionCount` partitions each. */
function check({ groupId = "g", name = "t", topicCount = 1, partitionCount = 0 }): void {
  const partitionIndexes = Array.from({ length: partitionCount }, () => 0);
  const topics = Array.from({ length: topicCount }, () => ({ name, partitionIndexes }));
  checkLimits(APIS.offsetFetch.request, { groupId, topics, groups: [] });
}

const LONG_NAME = "x".repeat(LONG_ENTRY_LENGTH);

test.each([
  ["the max number of entries", { partitionCount: MAX_ENTRIES - 1 }],
  ["100,000 topics", { name: "t".repeat(100), topicCount: 100_000 }],
  [
    "50,000 partitions of the longest topic name",
    { name: "t".repeat(249), partitionCount: 50_000 },
  ],
  ["the max number of long names", { name: LONG_NAME, topicCount: MAX_LONG_ENTRIES }],
  ["the longest string", { groupId: "g".repeat(MAX_STRING_BYTES) }],
])("accepts %s", (_what, request) => {
  expect(() => check(request)).not.toThrow();
});

test.each([
  ["too many entries in total", { topicCount: 1_000, partitionCount: 100 }, "100000 entries"],
  ["too many long names", { name: LONG_NAME, topicCount: MAX_LONG_ENTRIES + 1 }, "200 entries"],
  ["a long name with many partitions", { name: LONG_NAME, partitionCount: 500 }, "200 entries"],
  [
    "a group id that many partitions repeat",
    { groupId: "g".repeat(2_000), partitionCount: 10_000 },
    "counting a name",
  ],
  ["a string that is too long", { groupId: "g".repeat(MAX_STRING_BYTES + 1) }, "32767 bytes"],
  [
    "invalid UTF-8 that is too long to encode again",
    { groupId: Buffer.alloc(11_000, 0xff).toString() },
    "32767 bytes",
  ],
])("rejects %s", (_what, request, message) => {
  expect(() => check(request)).toThrow(message);
});

test("the size limit of an encoded message includes its large byte fields", () => {
  const codec = codecFor(APIS.saslAuthenticate.request, 0);
  const request = { authBytes: Buffer.alloc(100_000) };
  expect(codec.encode(request, 100_004)).toHaveLength(100_004);
  expect(() => codec.encode(request, 100_003)).toThrow("exceeds 100003 bytes");
});

test("stops decoding a request whose strings are too large", () => {
  const codec = codecFor(APIS.deleteGroups.request, 0);
  const groupsNames = Array.from({ length: 4_000 }, () => "x".repeat(5_000));
  expect(() => codec.decode(codec.encode({ groupsNames }))).toThrow("the strings exceed");
});
