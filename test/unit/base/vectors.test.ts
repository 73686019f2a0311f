import { expect, test } from "vitest";
import { skipBytes } from "../../../src/base/vectors.ts";
import { fc } from "../../support/fast-check.ts";

test("what is left of a write are the bytes behind those that were taken", () => {
  fc.assert(
    fc.property(fc.array(fc.uint8Array()), fc.nat(60), (buffers, byteCount) => {
      const left = skipBytes(buffers, byteCount);
      expect(Buffer.concat(left)).toEqual(Buffer.concat(buffers).subarray(byteCount));
      expect(left.filter(({ length }) => length === 0)).toEqual([]);
    }),
  );
});
