import { expect, test } from "vitest";
import { textAt } from "../../../../src/protocol/codec/reader.ts";
import { fc } from "../../../support/fast-check.ts";

test("textAt decodes UTF-8 correctly whatever is in its cache", async () => {
  // ASCII, "é" as UTF-8 and as Latin-1, and the low byte of U+FFFD.
  const bytes = fc.array(fc.constantFrom(0x61, 0x62, 0xc3, 0xa9, 0xe9, 0xfd), { maxLength: 3 });
  await fc.assert(
    fc.property(fc.array(bytes, { minLength: 100 }), fc.constantFrom(0, 62), (texts, padding) => {
      for (const text of texts) {
        const wire = Buffer.concat([Buffer.alloc(1 + padding, "x"), Buffer.from(text)]);
        expect(textAt(wire, 1, wire.length - 1)).toBe(wire.toString("utf8", 1));
      }
    }),
  );
});
