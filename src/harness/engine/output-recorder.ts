import { stripVTControlCharacters } from "node:util";
import { getOrCreate } from "../checks/evidence/collections.ts";
import { isContinuation, kindOf, type MessageKind } from "../checks/output/messages.ts";
import type { OutputLine } from "../timeline/run-events.ts";
import type { EventSink } from "../timeline/writer.ts";
import type { Redact } from "./secrets.ts";

/** The bytes that may be recorded at once, and the rate at which that allowance refills. It bounds the timeline in a flood. */
const ALLOWANCE = { bytes: 4_000_000, bytesPerMs: 40 };
/** The size of an event without its text. */
const EVENT_BYTES = 120;
/** A line of JSON may hold a whole stack trace. */
const MAX_LINE_LENGTH = 16_000;

/**
 * Returns a function that appends the application's output to the timeline, where reports quote it from. Each kind of
 * message has an allowance of its own, so that a flood of debug messages or of a client's retries displaces no error.
 */
export function outputRecorderOf(timeline: EventSink, redact: Redact): (line: OutputLine) => void {
  const allowances = new Map<MessageKind, { bytes: number; timeMs: number }>();
  const lastKinds = {
    stdout: new Map<string, MessageKind>(),
    stderr: new Map<string, MessageKind>(),
  };
  return ({ timeMs, process, stream, text: printed }) => {
    // A secret that a color or the final truncation has split could not be recognized any more.
    const start = printed.slice(0, 2 * MAX_LINE_LENGTH);
    const text = start.includes("\u001B") ? stripVTControlCharacters(start) : start;
    if (!isContinuation(text)) lastKinds[stream].set(process, kindOf({ text, stream }));
    const kind = lastKinds[stream].get(process) ?? "routine";
    const left = getOrCreate(allowances, kind, () => ({ bytes: ALLOWANCE.bytes, timeMs }));
    left.bytes = Math.min(
      ALLOWANCE.bytes,
      left.bytes + (timeMs - left.timeMs) * ALLOWANCE.bytesPerMs,
    );
    left.timeMs = timeMs;
    if (left.bytes <= 0) return;
    left.bytes -= EVENT_BYTES + text.length;
    const shown = redact(text).slice(0, MAX_LINE_LENGTH);
    timeline.append({ kind: "output", process, stream, text: shown, printedMs: timeMs });
  };
}
