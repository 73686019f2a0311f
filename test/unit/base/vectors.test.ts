import { expect, test } from "vitest";
import { skipBytes } from "../../../src/base/vectors.ts";
import { fc } from "../../support/fast-check.ts";

test("skipBytes returns the bytes after the skipped prefix, with no empty buffers", async () => {
  await fc.assert(
    fc.property(fc.array(fc.uint8Array()), fc.nat(60), (buffers, byteCount) => {
      const left = skipBytes(buffers, byteCount);
      expect(Buffer.concat(left)).toEqual(Buffer.concat(buffers).subarray(byteCount));
      expect(left.filter(({ length }) => length === 0)).toEqual([]);
    }),
  );
});
