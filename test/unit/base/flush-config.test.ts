import { expect, test } from "vitest";
import { flushesSoonerThanKafka, formatFlushMs } from "../../../src/base/flush-config.ts";

test.for([
  [null, null, false, "1000", true],
  [null, 100, false, "1000", true],
  [null, 5000, false, "1000", true],
  [1, null, false, "1000 (no effect)", false],
  [null, null, true, "1000 (no effect)", false],
  [null, 100, true, "1000", false],
  [null, 5000, true, "1000 (5000 in effect)", false],
] as const)(
  "with flush.messages=%s and a scheduler interval of %s (required: %s), flush.ms is %s",
  ([flushMessages, intervalMs, isRequired, text, isSooner]) => {
    const config = { flushMessages, flushMs: 1000, flushScheduler: { intervalMs, isRequired } };
    expect(formatFlushMs(config)).toBe(text);
    expect(flushesSoonerThanKafka(config)).toBe(isSooner);
  },
);
