import { expect, test, vi } from "vitest";
import { parseProperties } from "../../../../src/server/config/properties.ts";

const parsed = vi.hoisted(() => ({ length: 0 }));

vi.mock(import("properties-file/parser"), async (importOriginal) => {
  const original = await importOriginal();
  class Properties extends original.Properties {
    constructor(text: string) {
      parsed.length += text.length;
      super(text);
    }
  }
  return { ...original, Properties };
});

// Valid escapes, also across a continuation, and text that only looks like a malformed one.
const VALID = "a=\\u00e9\r\n# \\users\rb=\\\\users\nc=\\u00\\\n  e9\n";

test.for([0, 100, 200])(
  "finds a malformed escape after %i groups of valid lines in linear work",
  (count) => {
    const text = `${VALID.repeat(count)}a=C:\\users\n${VALID.repeat(200 - count)}d=\\u1`;
    parsed.length = 0;
    expect(() => parseProperties(text)).toThrow(expect.objectContaining({ line: 5 * count + 1 }));
    expect(parsed.length).toBeLessThanOrEqual(3 * text.length);
  },
);
