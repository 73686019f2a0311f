import {
  bullet,
  doubtLines,
  formatParagraphs,
  type Line,
  section,
  traceLines,
  unsupportedLines,
} from "../summary.ts";
import { CONFIRMATION_LABEL } from "../target.ts";
import { countOf, formatList } from "../text.ts";
import {
  describeExtent,
  describeShrinking,
  fixesOf,
  formatDuration,
  formatStates,
  headlineOf,
  labelOf,
  limitsOf,
  originOf,
} from "./text.ts";
import type { DistinctFailure, ExplorationReport } from "./types.ts";

const MAX_LISTED_POINTS = 3;

/** Formats an exploration for a terminal. The first line is the verdict. */
export function formatExploration(report: ExplorationReport, hasColor = false): string {
  const { verdict, points, runCount, elapsedMs } = report;
  const verdictLines: Line[] = [
    { text: `${labelOf(report).toUpperCase()}: ${headlineOf(report)}`, style: verdict },
    ...limitsOf(report).map((sentence) => ({ text: `  ${sentence}` })),
    ...report.doubts.flatMap(doubtLines),
    { text: `  Points: ${formatStates(points) || "none"}` },
    {
      text: `  ${countOf(runCount, "run")} in ${formatDuration(elapsedMs)} on ${report.target.name}, ${describeExtent(report)}`,
    },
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
  const { number, title, events, points, findings, replay, replayOnKafka } = failure;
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
      : [{ text: `  Cause: ${finding.cause}` }, ...traceLines(finding.trace, originOf(failure))]),
    ...fixesOf(failure).map((fix): Line => ({ text: `  Fix: ${fix.text}`, style: "fix" })),
    { text: `  Replay: ${replay}` },
    ...(replayOnKafka === undefined ? [] : [{ text: `  ${CONFIRMATION_LABEL}: ${replayOnKafka}` }]),
  ];
}
