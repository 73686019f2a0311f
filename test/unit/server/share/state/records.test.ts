// The bytes and the partitions in this file are from Kafka 4.4's classes.
import { expect, test } from "vitest";
import type { Uuid } from "../../../../../src/base/ids.ts";
import { shareStatePartitionOf } from "../../../../../src/server/share/partitioning.ts";
import {
  decodeStateRecord,
  encodeStateRecord,
  type StateRecord,
} from "../../../../../src/server/share/state/records.ts";

const key = { groupId: "g", topicId: "4L6g3nShT-eMCtK--X86sw" as Uuid, partitionIndex: 1 };
const KEY = "000167e0bea0de74a14fe78c0ad2bef97f3ab300000001";
const BATCHES = "02000000000000000800000000000000090200010001000400000005";
const update = {
  snapshotEpoch: 1,
  leaderEpoch: 3,
  startOffset: 4,
  deliveryCompleteCount: 5,
  stateBatches: [{ firstOffset: 8, lastOffset: 9, deliveryState: 2, deliveryCount: 1 }],
};

test.each<[StateRecord, string, string | null]>([
  [
    {
      kind: "snapshot",
      key,
      value: { ...update, stateEpoch: 2, createTimestamp: 6, writeTimestamp: 7 },
    },
    `0000${KEY}`,
    `0000000000010000000200000003000000000000000400000000000000060000000000000007${BATCHES}`,
  ],
  [
    { kind: "update", key, value: update },
    `0001${KEY}`,
    `000000000001000000030000000000000004${BATCHES}`,
  ],
  [{ kind: "tombstone", key }, `0000${KEY}`, null],
])("a $kind has Kafka's bytes", (record, keyHex, valueHex) => {
  const encoded = encodeStateRecord(record);
  expect([encoded.key.toString("hex"), encoded.value?.toString("hex") ?? null]).toEqual([
    keyHex,
    valueHex,
  ]);
  expect(decodeStateRecord(encoded.key, encoded.value)).toEqual(record);
});

test("an unknown type of record is skipped, and a malformed one is corrupt", () => {
  expect(decodeStateRecord(Buffer.from(`0002${KEY}`, "hex"), null)).toBeNull();
  expect(() => decodeStateRecord(Buffer.from(`0001${KEY}`, "hex"), Buffer.alloc(3))).toThrow(
    "Malformed share state record",
  );
});

test("a share partition is stored in the same partition as on Kafka", () => {
  const keys = [0, 1, 2].map((partitionIndex) => ({ ...key, groupId: "workers", partitionIndex }));
  expect(keys.map((each) => shareStatePartitionOf(each, 50))).toEqual([37, 36, 35]);
});
