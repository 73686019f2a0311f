import { describe, expect, test } from "vitest";
import { APIS } from "../../../../src/protocol/apis.ts";
import { errorCodesOf } from "../../../../src/protocol/requests/error-codes.ts";
import { TimeHistogram } from "../../../../src/server/api/request-stats.ts";

describe("TimeHistogram", () => {
  test("estimates quantiles to within 20%", () => {
    const times = new TimeHistogram();
    for (let i = 1; i <= 1_000; i += 1) times.record(i / 10, 0);
    for (const fraction of [0.5, 0.95, 0.99]) {
      const value = times.quantile(fraction, 0);
      expect(value / (100 * fraction)).toBeGreaterThan(0.8);
      expect(value / (100 * fraction)).toBeLessThan(1.2);
    }
    expect(times.count).toBe(1_000);
  });

  test("drops old samples from the quantiles but not from the count", () => {
    const times = new TimeHistogram();
    times.record(500, 0);
    expect(times.quantile(0.5, 59_999)).toBeGreaterThan(400);
    times.record(1, 60_000);
    expect(times.quantile(0.99, 60_000)).toBeGreaterThan(400);
    times.record(1, 120_000);
    expect(times.quantile(0.99, 120_000)).toBeLessThan(2);
    expect(times.quantile(0.99, 500_000)).toBe(0);
    expect(times.count).toBe(3);
  });

  test("accepts huge, zero and negative durations", () => {
    const times = new TimeHistogram();
    for (const durationMs of [1e9, 0, -5]) times.record(durationMs, 0);
    expect(times.quantile(0.5, 0)).toBeLessThan(0.01);
    expect(times.quantile(1, 0)).toBeGreaterThan(1e6);
  });
});

describe("errorCodesOf", () => {
  const codesOf = (find: ReturnType<typeof errorCodesOf>, value: object): number[] => {
    const codes: number[] = [];
    find(value, (code) => codes.push(code));
    return codes;
  };

  test("finds top-level and nested error codes", () => {
    const find = errorCodesOf(APIS.fetch.response);
    const partitions = [{ errorCode: 0 }, { errorCode: 6 }];
    const responses = [{ partitions }, { partitions: [{ errorCode: 3 }] }, { partitions: [] }];
    expect(codesOf(find, { errorCode: 0, responses })).toEqual([0, 0, 6, 3]);
  });

  test("finds the partition errors of AddPartitionsToTxn", () => {
    const resultsByTopicV3AndBelow = [{ resultsByPartition: [{ partitionErrorCode: 51 }] }];
    const find = errorCodesOf(APIS.addPartitionsToTxn.response);
    expect(codesOf(find, { resultsByTopicV3AndBelow })).toEqual([0, 51]);
  });

  test("treats an omitted error code as NONE", () => {
    expect(codesOf(errorCodesOf(APIS.fetch.response), { responses: [] })).toEqual([0]);
  });

  test("handles the response schema of every API", () => {
    for (const { response, name } of Object.values(APIS)) {
      expect(() => errorCodesOf(response)({}, () => undefined), name).not.toThrow();
    }
  });
});
