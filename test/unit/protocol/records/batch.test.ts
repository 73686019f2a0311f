import { fc } from "../../../support/fast-check.ts";
import { describe, expect, test } from "vitest";
import { crc32c } from "../../../../src/base/crc32c.ts";
import { KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import * as batch from "../../../../src/protocol/records/batch.ts";
import { buildBatch, type NewBatch } from "../../../../src/protocol/records/batch-builder.ts";

const limits = { maxMessageBytes: 1000 };

function sent(overrides: Partial<NewBatch> = {}): Buffer {
  return buildBatch({
    timestampMs: 1_700_000_000_000,
    records: [
      { key: Buffer.from("k"), value: Buffer.from("v") },
      { key: null, value: Buffer.from("w") },
    ],
    ...overrides,
  });
}

/** Modifies a batch and recomputes its CRC. */
function changed(change: (bytes: Buffer) => void, bytes = sent()): Buffer {
  change(bytes);
  bytes.writeUInt32BE(crc32c(bytes, 21), 17);
  return bytes;
}

function rejection(records: Buffer | null): string | null {
  try {
    batch.validateClientBatch(records, limits);
    return null;
  } catch (error) {
    expect(error).toBeInstanceOf(KafkaError);
    return (error as KafkaError).errorName;
  }
}

describe("validateClientBatch", () => {
  test("accepts one complete plain, idempotent or transactional batch", () => {
    const producer = { producerId: 7, producerEpoch: 0, baseSequence: 0 };
    expect(rejection(sent())).toBeNull();
    expect(rejection(sent(producer))).toBeNull();
    expect(
      rejection(sent({ ...producer, producerId: 2n ** 63n - 1n, producerEpoch: -1 })),
    ).toBeNull();
    expect(rejection(sent({ ...producer, isTransactional: true }))).toBeNull();
    expect(rejection(sent({ compression: "gzip" }))).toBeNull();
  });

  const FLIPPED_CRC = sent();
  FLIPPED_CRC[FLIPPED_CRC.length - 1]! ^= 1;
  const large = Buffer.alloc(1000);

  test.each<[string, string, Buffer | null]>([
    ["no records", "INVALID_RECORD", null],
    ["an empty byte string", "INVALID_RECORD", Buffer.alloc(0)],
    ["an incomplete length field", "INVALID_RECORD", sent().subarray(0, 11)],
    ["an incomplete batch", "INVALID_RECORD", sent().subarray(0, -1)],
    ["two batches", "INVALID_RECORD", Buffer.concat([sent(), sent()])],
    [
      "a batch and the beginning of another",
      "INVALID_RECORD",
      Buffer.concat([sent(), sent().subarray(0, 20)]),
    ],
    ["magic 0", "INVALID_RECORD", changed((b) => b.writeInt8(0, 16))],
    ["magic 1", "INVALID_RECORD", changed((b) => b.writeInt8(1, 16))],
    ["magic 3", "CORRUPT_MESSAGE", changed((b) => b.writeInt8(3, 16))],
    ["magic -1", "CORRUPT_MESSAGE", changed((b) => b.writeInt8(-1, 16))],
    ["length -1", "CORRUPT_MESSAGE", changed((b) => b.writeInt32BE(-1, 8))],
    ["length 0", "CORRUPT_MESSAGE", changed((b) => b.writeInt32BE(0, 8))],
    ["a length shorter than the header", "CORRUPT_MESSAGE", changed((b) => b.writeInt32BE(48, 8))],
    ["length 2^31 - 1", "CORRUPT_MESSAGE", changed((b) => b.writeInt32BE(0x7fffffff, 8))],
    ["a wrong checksum", "CORRUPT_MESSAGE", FLIPPED_CRC],
    [
      "more bytes than allowed",
      "MESSAGE_TOO_LARGE",
      sent({ records: [{ key: null, value: large }] }),
    ],
    ["base offset 1", "INVALID_RECORD", changed((b) => b.writeBigInt64BE(1n, 0))],
    ["record count 0", "INVALID_RECORD", changed((b) => b.writeInt32BE(0, 57))],
    ["record count -1", "INVALID_RECORD", changed((b) => b.writeInt32BE(-1, 57))],
    ["a count above the last offset", "INVALID_RECORD", changed((b) => b.writeInt32BE(3, 57))],
    ["a last offset above the count", "INVALID_RECORD", changed((b) => b.writeInt32BE(2, 23))],
    [
      "more records than fit",
      "INVALID_RECORD",
      changed((b) => {
        b.writeInt32BE(999_999, 23);
        b.writeInt32BE(1_000_000, 57);
      }),
    ],
    ["a control batch", "INVALID_RECORD", sent({ isControl: true })],
    ["a producer id without sequence", "INVALID_RECORD", sent({ producerId: 7, producerEpoch: 0 })],
    [
      "producer epoch -2",
      "INVALID_PRODUCER_EPOCH",
      sent({ producerId: 7, producerEpoch: -2, baseSequence: 0 }),
    ],
    ["codec 5", "INVALID_RECORD", changed((b) => b.writeInt16BE(5, 21))],
  ])("rejects %s with %s", (_name, errorName, records) => {
    expect(rejection(records)).toBe(errorName);
  });

  test("throws only KafkaError for arbitrary bytes", async () => {
    const bytes = fc.uint8Array({ maxLength: 200 }).map((array) => Buffer.from(array));
    const mutated = fc
      .array(fc.tuple(fc.nat(sent().length - 1), fc.nat(255)), { minLength: 1, maxLength: 4 })
      .map((changes) => changed((b) => changes.forEach(([at, value]) => (b[at] = value))));
    await fc.assert(
      fc.property(fc.oneof(bytes, mutated), (records) => {
        if (rejection(records) !== null) return;
        // An accepted batch is complete, has one offset per record, and has a valid CRC.
        expect(batch.completeBatchesBytes(records)).toBe(batch.batchSizeBytes(records));
        expect(batch.batchNextOffset(records)).toBe(batch.batchRecordCount(records));
        expect(batch.isBatchCrcValid(records)).toBe(true);
      }),
      { numRuns: 2000 },
    );
  });
});

describe("a stored batch", () => {
  test("keeps a valid CRC when its offset and epoch are set", async () => {
    await fc.assert(
      fc.property(fc.maxSafeNat(), fc.nat(0x7fffffff), (baseOffset, leaderEpoch) => {
        const bytes = Buffer.concat([Buffer.alloc(5), sent()]);
        batch.stampBatch(bytes, 5, baseOffset, leaderEpoch);
        expect(batch.isBatchCrcValid(bytes, 5)).toBe(true);
        expect(batch.batchBaseOffset(bytes, 5)).toBe(baseOffset);
        expect(batch.batchLeaderEpoch(bytes, 5)).toBe(leaderEpoch);
        expect(batch.batchLastOffset(bytes, 5)).toBe(baseOffset + 1);
      }),
    );
  });

  test("has a valid CRC after LogAppendTime is applied", () => {
    const bytes = Buffer.concat([sent(), sent()]);
    const position = bytes.length / 2;
    batch.stampLogAppendTime(bytes, position, 1_800_000_000_000);
    expect(batch.isBatchCrcValid(bytes, position)).toBe(true);
    expect(batch.batchTimestampType(bytes, position)).toBe("LogAppendTime");
    expect(batch.batchMaxTimestamp(bytes, position)).toBe(1_800_000_000_000);
    expect(bytes.subarray(0, position).equals(sent())).toBe(true);
  });

  test("wraps its sequence after 2^31 - 1", () => {
    const bytes = sent({ producerId: 1, producerEpoch: 0, baseSequence: 0x7fffffff });
    expect(batch.batchLastSequence(bytes)).toBe(0);
    expect(batch.batchLastSequence(sent())).toBe(-1);
  });

  test("fails its CRC check when any covered bit flips", () => {
    const whole = sent();
    for (let bit = 8 * 16; bit < 8 * whole.length; bit += 1) {
      const bytes = Buffer.from(whole);
      bytes[bit >> 3]! ^= 1 << (bit & 7);
      expect(batch.isBatchCrcValid(bytes)).toBe(false);
    }
  });

  test("is never parsed from zeros or from truncated bytes", () => {
    expect(batch.completeBatchesBytes(Buffer.alloc(4096))).toBe(0);
    expect(batch.isBatchCrcValid(Buffer.alloc(4096))).toBe(false);
    const two = Buffer.concat([sent(), sent()]);
    for (let length = 0; length < two.length; length += 1) {
      const expected = length < two.length / 2 ? 0 : two.length / 2;
      expect(batch.completeBatchesBytes(two.subarray(0, length))).toBe(expected);
      expect(batch.isBatchCrcValid(two.subarray(0, length))).toBe(expected > 0);
    }
    expect(batch.completeBatchesBytes(two)).toBe(two.length);
  });
});
