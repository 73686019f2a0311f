import { fc } from "../../../support/fast-check.ts";
import { describe, expect, test } from "vitest";
import { KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import { BATCH_OVERHEAD } from "../../../../src/protocol/records/batch.ts";
import { buildBatch, type NewRecord } from "../../../../src/protocol/records/batch-builder.ts";
import { iterateRecords } from "../../../../src/protocol/records/record.ts";
import {
  type RecordRules,
  RecordValidationError,
  validateRecords,
} from "../../../../src/protocol/records/validate-records.ts";

const NOW_MS = 1_800_000_000_000;
const LAX: RecordRules = { needsKey: false, maxRecordBytes: Infinity, timestamps: null };
const value = Buffer.from("v");

function validate(batch: Buffer, rules: RecordRules = LAX): number | bigint {
  return validateRecords(batch, batch.subarray(BATCH_OVERHEAD), rules);
}

function within(beforeMaxMs: number, afterMaxMs: number): RecordRules {
  return { ...LAX, timestamps: { nowMs: NOW_MS, beforeMaxMs, afterMaxMs } };
}

function at(...timestamps: number[]): Buffer {
  const records = timestamps.map((timestamp) => ({ key: null, value, timestamp }));
  return buildBatch({ records, timestampMs: NOW_MS });
}

function rejectionOf(run: () => unknown): KafkaError {
  try {
    run();
  } catch (error) {
    expect(error).toBeInstanceOf(KafkaError);
    return error as KafkaError;
  }
  throw new Error("Expected the batch to be rejected");
}

function recordErrorsOf(run: () => unknown): { name: string; indexes: number[] } {
  const rejection = rejectionOf(run);
  if (!(rejection instanceof RecordValidationError)) throw rejection;
  const { recordErrors, errorName } = rejection;
  return { name: errorName, indexes: recordErrors.map(({ batchIndex }) => batchIndex) };
}

const bytes = fc.uint8Array({ maxLength: 200 }).map((array) => Buffer.from(array));
const nullable = fc.option(bytes, { nil: null });
const newRecord: fc.Arbitrary<NewRecord> = fc.record({
  key: nullable,
  value: nullable,
  headers: fc.array(fc.record({ key: fc.string(), value: nullable }), { maxLength: 3 }),
  timestamp: fc.integer({ min: -1, max: 2 ** 45 }),
});
const records = fc.array(newRecord, { minLength: 1, maxLength: 20 });

describe("validateRecords with valid records", () => {
  test("accepts any content and returns the max timestamp", async () => {
    await fc.assert(
      fc.property(records, (all) => {
        const batch = buildBatch({ records: all, timestampMs: 5 });
        const expected = Math.max(-1, ...all.map(({ timestamp = -1 }) => Number(timestamp)));
        expect(validate(batch)).toBe(expected);
      }),
    );
  });

  test.each([
    ["at the max age", NOW_MS - 10, 10, 0],
    ["at the max distance into the future", NOW_MS + 10, 0, 10],
    ["of -1", -1, 0, 0],
    ["of any age when there is no limit", 0, Infinity, 0],
  ])("accepts a timestamp %s", (_name, timestamp, before, after) => {
    expect(validate(at(timestamp), within(before, after))).toBe(timestamp);
  });
});

describe("validateRecords with records that violate the topic's rules", () => {
  test("lists each record's index and the allowed timestamp window", () => {
    const batch = at(NOW_MS, NOW_MS - 11, NOW_MS, NOW_MS + 21);
    const run = (): unknown => validate(batch, within(10, 20));
    expect(recordErrorsOf(run)).toEqual({ name: "INVALID_TIMESTAMP", indexes: [1, 3] });
    expect(rejectionOf(run).message).toContain(`[${NOW_MS - 10}, ${NOW_MS + 20}]`);
  });

  test("requires a key on a compacted topic, and accepts an empty one", () => {
    const keys = [Buffer.from("k"), null, Buffer.alloc(0), null];
    const batch = buildBatch({
      records: keys.map((key) => ({ key, value })),
      timestampMs: NOW_MS,
    });
    const run = (): unknown => validate(batch, { ...LAX, needsKey: true });
    expect(recordErrorsOf(run)).toEqual({ name: "INVALID_RECORD", indexes: [1, 3] });
  });

  test("reports INVALID_TIMESTAMP if any error is a timestamp error, as Kafka does", () => {
    const batch = buildBatch({
      records: [
        { key: null, value },
        { key: value, value, timestamp: 0 },
      ],
      timestampMs: NOW_MS,
    });
    const rules = { ...within(10, 10), needsKey: true };
    expect(recordErrorsOf(() => validate(batch, rules))).toEqual({
      name: "INVALID_TIMESTAMP",
      indexes: [0, 1],
    });
  });

  test("lists at most a hundred records, to bound the response size", () => {
    const batch = at(...Array.from({ length: 500 }, () => 0));
    expect(recordErrorsOf(() => validate(batch, within(10, 10))).indexes).toHaveLength(100);
  });
});

describe("validateRecords with a malformed body", () => {
  test("rejects exactly what iterateRecords rejects", async () => {
    await fc.assert(
      fc.property(
        records,
        fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 3 }),
        fc.integer({ min: -3, max: 3 }),
        fc.nat(5),
        (all, changes, extraCount, truncatedBytes) => {
          const batch = buildBatch({ records: all, timestampMs: 5 });
          const body = Buffer.from(batch.subarray(BATCH_OVERHEAD));
          for (const [position, byte] of changes) body[position % body.length] = byte;
          const truncated = body.subarray(0, body.length - truncatedBytes);
          const recordCount = all.length + (changes.length === 1 ? extraCount : 0);
          fc.pre(recordCount > 0);
          batch.writeInt32BE(recordCount, 57);
          expect(isAccepted(() => validateRecords(batch, truncated, LAX))).toBe(
            isAccepted(() => {
              let next = 0;
              for (const { offsetDelta } of iterateRecords(truncated, recordCount)) {
                if (offsetDelta !== next++) throw new KafkaError("INVALID_RECORD");
              }
            }),
          );
        },
      ),
      { numRuns: 2_000 },
    );
  });

  test.each([
    ["a non-consecutive offset", [14, 0, 0, 2, 1, 1, 0, 0], 1],
    ["fewer records than the header declares", [12, 0, 0, 0, 1, 1, 0], 2],
    ["bytes after the last record", [12, 0, 0, 0, 1, 1, 0, 0], 1],
    ["a record longer than its fields", [14, 0, 0, 0, 1, 1, 0, 9], 1],
    ["a key length below -1", [12, 0, 0, 0, 3, 1, 0], 1],
    ["a header without a key", [16, 0, 0, 0, 1, 1, 2, 1, 1], 1],
    ["more headers than fit", [12, 0, 0, 0, 1, 1, 8], 1],
    ["an unterminated varint", [0xff, 0xff, 0xff, 0xff, 0xff, 0xff], 1],
  ])("rejects %s", (_name, body, recordCount) => {
    const batch = at(NOW_MS);
    batch.writeInt32BE(recordCount, 57);
    const rejection = rejectionOf(() => validateRecords(batch, Buffer.from(body), LAX));
    expect(rejection.errorName).toBe("INVALID_RECORD");
  });
});

function isAccepted(run: () => void): boolean {
  try {
    run();
    return true;
  } catch (error) {
    expect(error).toBeInstanceOf(KafkaError);
    return false;
  }
}
