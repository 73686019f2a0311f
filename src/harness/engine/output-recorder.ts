import type { Clock } from "../../base/clock.ts";
import type { OutputLine } from "../timeline/run-events.ts";
import type { EventSink } from "../timeline/writer.ts";
import type { Redact } from "./secrets.ts";

/** The lines that may be recorded at once, and the rate at which that allowance refills. It bounds the timeline in a flood. */
const LINE_LIMIT = { count: 20_000, perMs: 0.2 };
const [MAX_LINE_LENGTH, MAX_REDACTED_LENGTH] = [500, 8_000];

/** Returns a function that appends the application's output to the timeline, where traces quote it from. */
export function outputRecorderOf(
  timeline: EventSink,
  redact: Redact,
  clock: Pick<Clock, "nowMs">,
): (line: OutputLine) => void {
  let [allowance, lastMs] = [LINE_LIMIT.count, clock.nowMs()];
  return ({ timeMs, process, stream, text }) => {
    const nowMs = clock.nowMs();
    allowance = Math.min(LINE_LIMIT.count, allowance + (nowMs - lastMs) * LINE_LIMIT.perMs);
    lastMs = nowMs;
    if (allowance < 1) return;
    allowance -= 1;
    // A secret that the truncation has split could not be recognized any more.
    const shown = redact(text.slice(0, MAX_REDACTED_LENGTH)).slice(0, MAX_LINE_LENGTH);
    timeline.append({ kind: "output", process, stream, text: shown, printedMs: timeMs });
  };
}
