import { expect, test } from "vitest";
import { setUuid, type Uuid, uuidAt, uuidFromBytes } from "../../../src/base/ids.ts";
import { fc } from "../../support/fast-check.ts";

/** A small set of UUIDs that differ in one byte, so that they collide in the cache. */
const similar = fc.tuple(fc.nat(15), fc.nat(2)).map(([position, value]) => {
  const bytes = Buffer.alloc(16, 0xfb);
  bytes[position] = 0xf9 + value;
  return bytes;
});

test("decodes and encodes a UUID correctly whatever is cached", async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(similar, similar)), (pairs) => {
      // Reused across iterations, like a frame buffer.
      const wire = Buffer.alloc(20);
      for (const [read, written] of pairs) {
        wire.set(read, 3);
        expect(uuidAt(wire, 3)).toBe(uuidFromBytes(read));
        expect(setUuid(wire, 3, uuidFromBytes(written))).toBe(true);
        expect(wire.subarray(3, 19)).toEqual(written);
      }
    }),
  );
});

test.each(["", "short", "!".repeat(22), "A".repeat(23)])(
  "does not encode the invalid UUID %j",
  (text) => {
    expect(setUuid(Buffer.alloc(16), 0, text as Uuid)).toBe(false);
  },
);
