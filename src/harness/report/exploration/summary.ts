import { type Entry, formatLines, formatWhole, type Summary, wrap } from "../layout.ts";
import {
  doubtEntry,
  field,
  fixLines,
  tracesOf,
  unsupportedEntries,
  warningEntry,
} from "../summary.ts";
import { labeledReplaysOf } from "../target.ts";
import { formatList } from "../text.ts";
import { groupFindings } from "../verdict.ts";
import {
  describeEffort,
  describeShrinking,
  explorationConclusionOf,
  formatStates,
  originOf,
} from "./text.ts";
import type { DistinctFailure, ExplorationReport } from "./types.ts";

const MAX_LISTED_POINTS = 3;
const MAX_LISTED_EVENTS = 5;

/** Formats an exploration for a file. The first line is the verdict. */
export function formatExploration(report: ExplorationReport): string {
  return formatWhole(explorationSummaryOf(report));
}

export function explorationSummaryOf(report: ExplorationReport): Summary {
  return {
    conclusion: explorationConclusionOf(report),
    reasons: [
      ...report.failures.map((failure, index) => failureEntry(failure, index === 0)),
      ...report.doubts.map(doubtEntry),
    ],
    warnings: [
      ...report.warnings.map((message) => warningEntry({ message })),
      ...unsupportedEntries(report.target, report.unsupportedScenarios),
    ],
    totals: [`Points: ${formatStates(report.points) || "none"}`, describeEffort(report)],
  };
}

/** Formats one failure in full, without colors. */
export function formatFailure(failure: DistinctFailure): string {
  return formatLines(failureEntry(failure, true)[0] ?? []);
}

/** The main failure has its plan and a trace, and is never reduced to a line. */
function failureEntry(failure: DistinctFailure, isMain: boolean): Entry {
  const { number, title, events, findings, replay } = failure;
  const [group] = groupFindings(findings);
  const head = wrap("", `Failure ${number}: ${title}`, "error");
  const points = field("Points", formatList(failure.points, MAX_LISTED_POINTS));
  const cause = field("Cause", group?.findings[0].cause ?? "");
  const ending = [
    ...(group === undefined ? [] : fixLines(group.fix)),
    ...labeledReplaysOf(isMain ? failure : { replay }).map((pair) => ({
      text: `  ${pair.join(": ")}`,
    })),
  ];
  const short = [...head, ...points, ...cause, ...ending];
  if (!isMain) return [short, head];
  const plan = [
    ...field("Plan", describeShrinking(failure)),
    ...events
      .slice(0, MAX_LISTED_EVENTS)
      .flatMap((event, index) => wrap(`    ${index + 1}. `, event)),
    ...(events.length > MAX_LISTED_EVENTS
      ? [{ text: `    (${events.length - MAX_LISTED_EVENTS} more)` }]
      : []),
  ];
  const traces = group === undefined ? [[]] : tracesOf(group.findings[0], originOf(failure));
  return [...traces.map((trace) => [head, plan, points, cause, trace, ending].flat()), short];
}
