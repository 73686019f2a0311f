// The words for the doubts, warnings and notes of an exploration as a whole.
import type { Coded } from "../../checks/cause.ts";
import { countOf, formatList, wordsOf, type WordsByCode } from "../text.ts";
import type { Doubt } from "../types.ts";
import type { ExplorationDetails } from "./types.ts";

const MAX_LISTED_POINTS = 3;
const SUPPLY_INPUT =
  "Supply steady input with --feed, run a short command again and again with --repeat, or choose other points with --faults.";

/** A reason why the points do not support a pass. `doubt` is that of a trial, and `ids` are those of points. */
export type ExplorationDoubt = Coded<{
  "survey-unfinished": object;
  "later-starts-failed": { doubt: Doubt | undefined };
  "points-untried": {
    count: number;
    total: number;
    end: ExplorationDetails["end"];
    areAllPairs: boolean;
  };
  "points-inconclusive": { ids: readonly string[]; doubt: Doubt };
  "points-missed": { ids: readonly string[] };
  "no-point-hit": object;
  "names-unmatched": { names: readonly string[] };
}>;

const DOUBTS: WordsByCode<ExplorationDoubt, Doubt> = {
  "survey-unfinished": () => ({
    reason: "The exploration ended during the run without faults.",
    remedy: "Run the same command again.",
  }),
  "later-starts-failed": ({ doubt }) => ({
    code: "run-broke",
    reason: `The application worked in its first run, but not in later ones. ${describeFalseStart(doubt)}`,
    remedy:
      "If a run leaves state behind, clear it with --reset. With --jobs, give each copy its own files and ports with {job} and {port}.",
  }),
  "points-untried": ({ count, total, end, areAllPairs }) => {
    const reason = `${count} of ${countOf(total, "point")} were not tried${end === "budget" ? " within the budget" : ""}.`;
    if (end === "bail") return { reason, remedy: "Leave out --bail to try them too." };
    const alternative = areAllPairs
      ? "Only pairs of faults are left, which --depth 1 leaves out."
      : "A higher --budget, more --jobs or --shard get further in one call.";
    return { reason, remedy: `Run the same command again to continue. ${alternative}` };
  },
  "points-inconclusive": ({ ids, doubt }) => ({
    reason: `Harm is neither shown nor ruled out at ${formatIds(ids, MAX_LISTED_POINTS)}. ${doubt.reason}`,
    remedy: doubt.remedy,
  }),
  "points-missed": ({ ids }) => ({
    reason: `These faults never hit the application: ${formatIds(ids, MAX_LISTED_POINTS)}.`,
    remedy: SUPPLY_INPUT,
  }),
  "no-point-hit": () => ({ reason: "No fault hit the application.", remedy: SUPPLY_INPUT }),
  "names-unmatched": ({ names }) => ({
    reason: `No point for ${names.join(", ")} hit the application.`,
    remedy:
      "Name only the APIs that it uses in --faults, and the outcomes and scenarios that apply to them.",
  }),
};

/** Something that does not change the verdict: a warning of the exploration, or the note of a point. */
export type Remark = Coded<{
  resumed: { directory: string; triedCount: number };
  /** `path` is the file that has changed, or null if the options have. */
  "begun-again": { directory: string; path: string | null };
  "fatal-exit": object;
  "failed-after": { ids: readonly string[] };
}>;

const REMARKS: WordsByCode<Remark, string> = {
  resumed: ({ directory, triedCount }) =>
    `Resuming the exploration in ${directory}, which has tried ${countOf(triedCount, "point")}. If the application has changed since, pass --fresh.`,
  "begun-again": ({ directory, path }) =>
    `${path === null ? "The options have" : `${path} has`} changed, so the unfinished exploration in ${directory} begins again.`,
  "fatal-exit": () => "The application exited with an error, which is right for a fatal one.",
  "failed-after": ({ ids }) => `It has failed only after ${formatIds(ids)}.`,
};

export function describeExplorationDoubt(doubt: ExplorationDoubt): Doubt {
  return wordsOf(DOUBTS, doubt);
}

export function describeRemark(remark: Remark): string {
  return wordsOf(REMARKS, remark);
}

function describeFalseStart(doubt: Doubt | undefined): string {
  return doubt?.reason ?? "It ended before the first fault.";
}

function formatIds(ids: readonly string[], maxCount?: number): string {
  return formatList(
    ids.map((id) => `"${id}"`),
    maxCount,
  );
}
