import { describe, expect, test } from "vitest";
import type { Uuid } from "../../../../src/base/ids.ts";
import {
  CorruptFileError,
  decodeEpochCheckpoint,
  decodeOffsetCheckpoint,
  encodeEpochCheckpoint,
  encodeOffsetCheckpoint,
} from "../../../../src/storage/format/checkpoint.ts";
import {
  decodeMetaProperties,
  encodeMetaProperties,
} from "../../../../src/storage/format/meta-properties.ts";
import { LeaderEpochs } from "../../../../src/storage/format/leader-epochs.ts";

function epochs(...entries: readonly [epoch: number, startOffset: number][]): LeaderEpochs {
  return new LeaderEpochs(entries.map(([epoch, startOffset]) => ({ epoch, startOffset })));
}

describe("LeaderEpochs.endOffsetFor (KIP-101, KIP-279)", () => {
  const known = epochs([2, 0], [4, 10], [7, 30]);
  test.each([
    ["the latest epoch ends at the log end offset", 7, { leaderEpoch: 7, endOffset: 50 }],
    ["an earlier epoch ends where the next one starts", 4, { leaderEpoch: 4, endOffset: 30 }],
    [
      "an epoch without batches resolves to the largest epoch below it",
      5,
      { leaderEpoch: 4, endOffset: 30 },
    ],
    [
      "an epoch older than all others ends where the first one starts",
      1,
      { leaderEpoch: 1, endOffset: 0 },
    ],
    ["an epoch newer than all others is unknown", 8, { leaderEpoch: -1, endOffset: -1 }],
    ["epoch -1 is unknown", -1, { leaderEpoch: -1, endOffset: -1 }],
  ])("%s", (_name, epoch, expected) => {
    expect(known.endOffsetFor(epoch, 50)).toEqual(expected);
  });

  test("an empty cache knows no epoch", () => {
    expect(epochs().endOffsetFor(0, 0)).toEqual({ leaderEpoch: -1, endOffset: -1 });
    expect(epochs().latestEpoch).toBe(-1);
  });
});

test("maps each offset to the epoch that wrote it", () => {
  const known = epochs([2, 0], [4, 10]);
  expect([0, 9, 10, 99].map((offset) => known.epochAt(offset))).toEqual([2, 2, 4, 4]);
  expect(epochs([2, 5]).epochAt(4)).toBe(-1);
});

test("asserts that epochs do not decrease", () => {
  expect(() => epochs([4, 10]).assign(3, 20)).toThrow(/must not decrease/);
});

test("truncateFromEnd removes entries at or above the log end offset", () => {
  const known = epochs([2, 0], [4, 10], [7, 30]);
  known.truncateFromEnd(30);
  expect(known.entries.map(({ epoch }) => epoch)).toEqual([2, 4]);
  expect(known.isDirty).toBe(true);
});

describe("checkpoint decoding", () => {
  const whole = encodeEpochCheckpoint([
    { epoch: 0, startOffset: 0 },
    { epoch: 3, startOffset: 17 },
  ]);

  test("rejects a file truncated at any position", () => {
    for (let length = 0; length < whole.length; length += 1) {
      expect(() => decodeEpochCheckpoint(whole.subarray(0, length))).toThrow();
    }
  });

  test.each([
    ["zeros", "\0\0\0\0"],
    ["an unknown version", "1\n0\n"],
    ["too few entries", "0\n2\n0 0\n"],
    ["a negative offset", "0\n1\n0 -1\n"],
    ["non-increasing epochs", "0\n2\n3 0\n3 5\n"],
    ["non-increasing offsets", "0\n2\n3 5\n4 5\n"],
  ])("rejects a file with %s", (_name, text) => {
    expect(() => decodeEpochCheckpoint(Buffer.from(text))).toThrow();
  });

  test("rejects a file with any single bit flipped", () => {
    const offsets = encodeOffsetCheckpoint([
      { topic: "a-topic", partitionIndex: 0, offset: 17 },
      { topic: "a-topic", partitionIndex: 1, offset: 4096 },
    ]);
    for (const bit of Array.from({ length: 8 * offsets.length }, (_, i) => i)) {
      expect(() => decodeOffsetCheckpoint(flipped(offsets, bit)), `bit ${bit}`).toThrow();
    }
    for (const bit of Array.from({ length: 8 * whole.length }, (_, i) => i)) {
      expect(() => decodeEpochCheckpoint(flipped(whole, bit)), `bit ${bit}`).toThrow();
    }
  });

  test("accepts a file written by Kafka, without a checksum", () => {
    expect(decodeOffsetCheckpoint(Buffer.from("0\n1\ntopic 0 5\n"))).toEqual([
      { topic: "topic", partitionIndex: 0, offset: 5 },
    ]);
  });

  test("rejects an offset checkpoint with a missing field", () => {
    expect(() => decodeOffsetCheckpoint(Buffer.from("0\n1\ntopic 0\n"))).toThrow();
  });
});

test("meta.properties with any single bit flipped is rejected or decodes unchanged", () => {
  const meta = {
    nodeId: 1,
    directoryId: "rVOkE_ZvVwdXAkHJFrWK8g" as Uuid,
    clusterId: "mK_5vrYYRJWpInRUWtaDTg",
  };
  const bytes = encodeMetaProperties(meta);
  expect(decodeMetaProperties(bytes)).toEqual(meta);
  for (let bit = 0; bit < 8 * bytes.length; bit += 1) {
    let found: unknown = meta;
    try {
      found = decodeMetaProperties(flipped(bytes, bit));
    } catch (error) {
      expect(error).toBeInstanceOf(CorruptFileError);
    }
    expect(found, `bit ${bit}`).toEqual(meta);
  }
});

function flipped(bytes: Buffer, bit: number): Buffer {
  const copy = Buffer.from(bytes);
  copy.writeUInt8(copy.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3);
  return copy;
}

test("truncateFromStart removes earlier epochs and moves the first one up to the log start offset", () => {
  const epochs = new LeaderEpochs([
    { epoch: 1, startOffset: 0 },
    { epoch: 3, startOffset: 10 },
    { epoch: 4, startOffset: 20 },
  ]);
  epochs.truncateFromStart(0);
  expect(epochs.isDirty).toBe(false);
  epochs.truncateFromStart(15);
  expect(epochs.isDirty).toBe(true);
  expect(epochs.entries).toEqual([
    { epoch: 3, startOffset: 15 },
    { epoch: 4, startOffset: 20 },
  ]);
  epochs.truncateFromStart(20);
  expect(epochs.entries).toEqual([{ epoch: 4, startOffset: 20 }]);
});
