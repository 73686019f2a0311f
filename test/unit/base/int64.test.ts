import { expect, test } from "vitest";
import {
  addInt64,
  clampInt64,
  subtractInt64,
  toWideInt64,
  wideInt64At,
} from "../../../src/base/int64.ts";
import { fc } from "../../support/fast-check.ts";

const int64 = fc
  .tuple(fc.constantFrom(0n, 2n ** 52n, 2n ** 53n, -(2n ** 53n), 2n ** 63n), fc.bigInt(-3n, 3n))
  .map(([boundary, distance]) => BigInt.asIntN(64, boundary + distance));

test("a value is a number exactly if it is a safe integer", () => {
  const values = [2n ** 53n - 1n, 2n ** 53n, -(2n ** 53n) + 1n, -(2n ** 53n)];
  const max = Number.MAX_SAFE_INTEGER;
  expect(values.map(toWideInt64)).toEqual([max, 2n ** 53n, -max, -(2n ** 53n)]);
  expect(values.map(clampInt64)).toEqual([max, max, -max, -max]);
});

test("reads, adds and subtracts like a Java long", async () => {
  await fc.assert(
    fc.property(int64, int64, (a, b) => {
      const bytes = Buffer.alloc(8);
      bytes.writeBigInt64BE(a);
      const x = toWideInt64(a);
      const y = toWideInt64(b);
      expect(wideInt64At(bytes, 0)).toBe(x);
      expect(addInt64(x, y)).toBe(toWideInt64(BigInt.asIntN(64, a + b)));
      expect(subtractInt64(x, y)).toBe(toWideInt64(BigInt.asIntN(64, a - b)));
    }),
    { numRuns: 1000 },
  );
});
