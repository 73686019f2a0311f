import { isMissingRange } from "../segment/corruption.ts";
import type { Hole } from "./missing-segments.ts";
import type { LogState } from "./state.ts";

/** The offsets and segments of a log at one time. */
type LogContent = Pick<LogState, "logStartOffset" | "logEndOffset" | "segments">;

/**
 * Compares a log that was opened again with what it held before. Returns the offsets below
 * `endOffset` that it has lost at its start, in its middle or at its end.
 */
export function findShortfall(before: LogContent, after: LogContent, endOffset: number): Hole[] {
  const known = holesOf(before);
  const isKnown = (hole: Hole): boolean =>
    known.some((each) => each.offset <= hole.offset && hole.endOffset <= each.endOffset);
  return [
    { offset: 0, endOffset: after.logStartOffset },
    ...holesOf(after),
    { offset: after.logEndOffset, endOffset },
  ]
    .map((hole) => ({
      offset: Math.max(hole.offset, before.logStartOffset),
      endOffset: Math.min(hole.endOffset, endOffset),
    }))
    .filter((hole) => hole.offset < hole.endOffset && !isKnown(hole));
}

function holesOf({ segments }: LogContent): Hole[] {
  return segments.list.flatMap(({ corruptRanges }) => corruptRanges.all.filter(isMissingRange));
}
