import { expect, test } from "vitest";
import { int16At, int32At, int64At, setInt64 } from "../../../src/base/big-endian.ts";
import { fc } from "../../support/fast-check.ts";

test("reads the same integers as Buffer does", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ minLength: 9 }), (array) => {
      const bytes = Buffer.from(array);
      expect(int16At(bytes, 1)).toBe(bytes.readInt16BE(1));
      expect(int32At(bytes, 1)).toBe(bytes.readInt32BE(1));
      expect(int64At(bytes, 1)).toBe(Number(bytes.readBigInt64BE(1)));
    }),
  );
});

test("writes every safe integer exactly", async () => {
  await fc.assert(
    fc.property(fc.maxSafeInteger(), (value) => {
      const bytes = Buffer.alloc(9);
      setInt64(bytes, 1, value);
      expect(bytes.readBigInt64BE(1)).toBe(BigInt(value));
    }),
  );
});

test("throws RangeError for a read outside the buffer", () => {
  expect(() => int32At(Buffer.alloc(4), 1)).toThrow(RangeError);
  expect(() => int16At(Buffer.alloc(4), -1)).toThrow(RangeError);
});
