import { expect, test } from "vitest";
import { RateLimitedLogger } from "../../../src/base/rate-limited-logger.ts";
import { RecordingLogger } from "../server/support/recording-logger.ts";

test("logs ten warnings per second and counts the rest", () => {
  const clock = { now: 0, nowMs: () => clock.now };
  const logger = new RecordingLogger();
  const limited = new RateLimitedLogger({ clock, logger });
  for (let i = 0; i < 1_000; i += 1) limited.warn({ i }, "bad");
  expect(logger.lines).toHaveLength(10);
  clock.now = 1_000;
  limited.warn({}, "bad again");
  expect(logger.lines.slice(10).map(({ message }) => message)).toEqual([
    "Suppressed 990 more warnings about clients",
    "bad again",
  ]);
});
