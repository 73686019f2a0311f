import {
  bullet,
  conclusionLines,
  fixLine,
  formatParagraphs,
  type Line,
  section,
  traceLines,
  unsupportedLines,
} from "../summary.ts";
import { labeledReplaysOf } from "../target.ts";
import { formatList } from "../text.ts";
import {
  describeEffort,
  describeShrinking,
  explorationConclusionOf,
  fixesOf,
  formatStates,
  originOf,
} from "./text.ts";
import type { DistinctFailure, ExplorationReport } from "./types.ts";

const MAX_LISTED_POINTS = 3;

/** Formats an exploration for a terminal. The first line is the verdict. */
export function formatExploration(report: ExplorationReport, hasColor = false): string {
  const verdictLines = [
    ...conclusionLines(explorationConclusionOf(report), report.doubts),
    { text: `  Points: ${formatStates(report.points) || "none"}` },
    { text: `  ${describeEffort(report)}` },
  ];
  return formatParagraphs(
    [
      verdictLines,
      ...report.failures.map(failureLines),
      section("Warnings", report.warnings.map(bullet)),
      unsupportedLines(report.target, report.unsupportedScenarios),
    ],
    hasColor,
  );
}

/** Formats one failure as it appears in the summary, without colors. */
export function formatFailure(failure: DistinctFailure): string {
  return formatParagraphs([failureLines(failure)], false);
}

function failureLines(failure: DistinctFailure): Line[] {
  const { number, title, events, points, findings } = failure;
  const [finding] = findings;
  return [
    { text: `Failure ${number}: ${title}`, style: "error" },
    { text: `  Plan: ${describeShrinking(failure)}` },
    ...events.map((event, index) => ({ text: `    ${index + 1}. ${event}` })),
    ...(points.length === 0
      ? []
      : [{ text: `  Points: ${formatList(points, MAX_LISTED_POINTS)}` }]),
    ...(finding === undefined
      ? []
      : [{ text: `  Cause: ${finding.cause}` }, ...traceLines(finding, originOf(failure))]),
    ...fixesOf(failure).map(fixLine),
    ...labeledReplaysOf(failure).map((pair) => ({ text: `  ${pair.join(": ")}` })),
  ];
}
