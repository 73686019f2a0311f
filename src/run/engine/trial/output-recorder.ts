import { stripVTControlCharacters } from "node:util";
import { withPlainJson } from "../../../audit/checks/processes/output-summary.ts";
import {
  isContinuation,
  kindOf,
  type MessageKind,
} from "../../../audit/checks/processes/messages.ts";
import type { OutputLine } from "../../../timeline/run-events.ts";
import type { EventSink } from "../../../timeline/writer.ts";
import type { Redact } from "../secrets/secrets.ts";

/** The bytes that may be recorded at once, and the rate at which that allowance refills. It bounds the timeline in a flood. */
const ALLOWANCE = { bytes: 2_000_000, bytesPerMs: 40 };
/** The part of an allowance that is kept for finishing a stack trace. One with gaps would show a wrong frame. */
const RESERVED_BYTES = 64_000;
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
  // The kind of the last line of each process, or null if that was left out.
  const lastKinds = {
    stdout: new Map<string, MessageKind | null>(),
    stderr: new Map<string, MessageKind | null>(),
  };
  return ({ timeMs, process, stream, text: printed }) => {
    // A secret that a color or the final truncation has split could not be recognized any more.
    const start = printed.slice(0, 2 * MAX_LINE_LENGTH);
    const text = start.includes("\u001B") ? stripVTControlCharacters(start) : start;
    const lastKind = lastKinds[stream].get(process);
    const isContinued = isContinuation(text);
    if (isContinued && lastKind === null) return;
    const kind = (isContinued ? lastKind : undefined) ?? kindOf({ text, stream });
    const left = allowances.getOrInsertComputed(kind, () => ({ bytes: ALLOWANCE.bytes, timeMs }));
    left.bytes = Math.min(
      ALLOWANCE.bytes,
      left.bytes + (timeMs - left.timeMs) * ALLOWANCE.bytesPerMs,
    );
    left.timeMs = timeMs;
    const fits = left.bytes > (kind === lastKind ? 0 : RESERVED_BYTES);
    lastKinds[stream].set(process, fits ? kind : null);
    if (!fits) return;
    left.bytes -= EVENT_BYTES + text.length;
    const shown = redact(withPlainJson(text)).slice(0, MAX_LINE_LENGTH);
    timeline.append({ kind: "output", process, stream, text: shown, printedMs: timeMs });
  };
}
