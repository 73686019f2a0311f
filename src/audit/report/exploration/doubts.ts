// The words for the doubts, warnings and notes of an exploration as a whole.
import type { Coded } from "../../checks/results/cause.ts";
import { countOf, formatList, type WordsByCode, wordsOf } from "../text/grammar.ts";
import type { Doubt } from "../model/types.ts";
import type { ExplorationDetails } from "../model/exploration.ts";

const MAX_LISTED_POINTS = 3;

/** The points that an exploration has not tried. */
interface Untried {
  readonly count: number;
  /** The number of all points, or null if the run that finds them has not ended. */
  readonly total: number | null;
  readonly end: ExplorationDetails["end"];
  readonly areAllPairs: boolean;
}

/** Something that does not change the verdict: a warning of the exploration, or the note of a point. */
export type Remark = Coded<{
  resumed: { directory: string; triedCount: number };
  /** `path` is the file that has changed, or null if the options have. */
  "begun-again": { directory: string; path: string | null };
  "failed-after": { ids: readonly string[] };
}>;

const REMARKS: WordsByCode<Remark, string> = {
  resumed: ({ directory, triedCount }) =>
    `Resuming the exploration in ${directory}, which has tried ${countOf(triedCount, "point")}. If the application has changed since, pass --fresh.`,
  "begun-again": ({ directory, path }) =>
    `${path === null ? "The options have" : `${path} has`} changed, so the unfinished exploration in ${directory} begins again.`,
  "failed-after": ({ ids }) => `It has failed only after ${formatIds(ids)}.`,
};

/** The only doubt that an exploration has and a run has not. */
export function doubtUntried({ count, total, end, areAllPairs }: Untried): Doubt {
  const remedy = "Run the same command again to continue.";
  if (total === null)
    return { reason: "The exploration ended during the run without faults.", remedy };
  const reason = `${count} of ${countOf(total, "point")} were not tried${end === "budget" ? " within the budget" : ""}.`;
  if (end === "bail") return { reason, remedy: "Leave out --bail to try them too." };
  const alternative = areAllPairs
    ? "Only pairs of faults are left, which --depth 1 leaves out."
    : "A higher --budget, more --jobs or --shard get further in one call.";
  return { reason, remedy: `${remedy} ${alternative}` };
}

/** Adds to the doubt of a trial the points that it concerns. */
export function atPoints({ reason, remedy, quotes }: Doubt, ids: readonly string[]): Doubt {
  return {
    reason: `Harm is neither shown nor ruled out at ${formatIds(ids, MAX_LISTED_POINTS)}. ${reason}`,
    remedy,
    quotes,
  };
}

/** The breakdown of an exploration whose application no longer starts. `doubt` is that of the last trial. */
export function doubtLaterStarts(doubt: Doubt | undefined): Doubt {
  return {
    code: "run-broke",
    reason: `The application worked in its first run, but not in later ones. ${doubt?.reason ?? "It ended before the first fault."}`,
    remedy:
      "If a run leaves state behind, clear it with --reset. With --jobs, give each copy its own files and ports with {job} and {port}.",
    quotes: doubt?.quotes,
  };
}

export function describeRemark(remark: Remark): string {
  return wordsOf(REMARKS, remark);
}

function formatIds(ids: readonly string[], maxCount?: number): string {
  return formatList(
    ids.map((id) => `"${id}"`),
    maxCount,
  );
}
