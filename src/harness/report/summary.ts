import type { Advice, AuditReport, Doubt, Finding, TraceStep, Warning } from "./types.ts";
import type { RunDetails } from "./reporter.ts";
import type { TargetInfo } from "../faults/target.ts";
import { describeTarget, unsupportedHeadingOf } from "./target.ts";
import {
  countOf,
  describeFault,
  formatCount,
  formatList,
  formatOffsets,
  formatSeconds,
  formatStepTime,
  printable,
  type TimeOrigin,
} from "./text.ts";
import { type Conclusion, type FindingGroup, conclusionOf, groupFindings } from "./verdict.ts";

export interface SummaryOptions {
  /** Whether to use ANSI colors. Default: false. */
  readonly color?: boolean | undefined;
  readonly run?: RunDetails | undefined;
}

const MAX_FINDINGS_PER_GROUP = 3;
/** The number of steps that a short trace keeps at each end. */
const TRACE_END_STEPS = 5;

/** The parameters of the ANSI escape sequence for each style of line. */
const STYLES = {
  passed: "1;32",
  failed: "1;31",
  inconclusive: "1;33",
  error: "1;31",
  warning: "1;33",
  heading: "1",
  fix: "36",
  note: "2",
} as const;

export interface Line {
  readonly text: string;
  readonly style?: keyof typeof STYLES;
}

/** Formats a report for a terminal or a test's failure message. The first line is the verdict. */
export function formatSummary(report: AuditReport, { color, run }: SummaryOptions = {}): string {
  const traced = new Set<string>();
  const paragraphs = [
    verdictLines(report, run),
    ...groupFindings(report.findings).map((group) => groupLines(group, report, traced)),
    unsupportedLines(report.target, run?.unsupportedScenarios ?? []),
    section("Warnings", report.warnings.flatMap(warningLines)),
  ];
  return formatParagraphs(paragraphs, color === true);
}

/** Joins the paragraphs that are not empty, with a blank line between them. */
export function formatParagraphs(
  paragraphs: readonly (readonly Line[])[],
  hasColor: boolean,
): string {
  return paragraphs
    .filter((lines) => lines.length > 0)
    .map((lines) => formatLines(lines, hasColor))
    .join("\n\n");
}

/** Formats one group of findings as it appears in the summary, without colors. */
export function formatGroup(group: FindingGroup, report: AuditReport): string {
  return formatLines(groupLines(group, report, new Set()), false);
}

/** All text passes through here, so a client's key or id can neither add a line nor send an escape. */
function formatLines(lines: readonly Line[], hasColor: boolean): string {
  const texts = lines.map(({ text, style }) =>
    hasColor && style !== undefined
      ? `\u001B[${STYLES[style]}m${printable(text)}\u001B[0m`
      : printable(text),
  );
  return texts.join("\n");
}

/** The first lines of every summary. */
export function conclusionLines(
  { verdict, label, headline, notes }: Conclusion,
  doubts: readonly Doubt[],
): Line[] {
  return [
    { text: `${label.toUpperCase()}: ${headline}`, style: verdict },
    ...notes.map((note) => ({ text: `  ${note}` })),
    ...doubts.flatMap(({ reason, remedy }): Line[] => [
      bullet(reason),
      { text: `    Remedy: ${remedy}`, style: "fix" },
    ]),
  ];
}

function verdictLines(report: AuditReport, run: RunDetails | undefined): Line[] {
  const { totals, timeline } = report;
  const traffic = (["sent", "acknowledged", "stored", "delivered"] as const).map(
    (name) => `${formatCount(totals[name])} ${name}`,
  );
  const duration = formatSeconds(timeline.endMs - timeline.startMs);
  const seed = typeof run?.seed === "number" ? `, seed ${run.seed}` : "";
  return [
    ...conclusionLines(conclusionOf(report, run), report.doubts),
    ...(totals.accepted === undefined
      ? []
      : [
          {
            text: `  Ids: ${formatCount(totals.accepted)} accepted, ${formatCount(totals.arrived ?? 0)} arrived`,
          },
        ]),
    ...(totals.outputsPerInput ?? []).map(({ sink, count }) => ({
      text: `  Each id is owed ${count} different outputs in ${sink}, as in the baseline`,
    })),
    { text: `  Records: ${traffic.join(", ")}` },
    {
      text: `  ${countOf(timeline.faults.length, "fault")} in ${duration} ${describeTarget(report)}${seed}`,
    },
  ];
}

/** Lists the scenarios that a target cannot do. */
export function unsupportedLines(target: TargetInfo, names: readonly string[]): Line[] {
  const lines = names.length === 0 ? [] : [{ text: `  ${names.join(", ")}` }];
  return section(unsupportedHeadingOf(target), lines);
}

/** `traced` has the records whose trace has been shown, and gains this group's. */
function groupLines(group: FindingGroup, report: AuditReport, traced: Set<string>): Line[] {
  const { kind, severity, title, findings, fix } = group;
  const shown = findings.slice(0, MAX_FINDINGS_PER_GROUP);
  const omitted = findings.length - shown.length;
  const first = severity === "error" ? findings[0] : undefined;
  const isNew = first !== undefined && !traced.has(first.trace.record);
  if (isNew) traced.add(first.trace.record);
  return [
    { text: `${severity} [${kind}]: ${title}`, style: severity },
    ...shown.flatMap((finding, index) => findingLines(finding, shown[index - 1], report)),
    ...(omitted > 0 ? [bullet(`${countOf(omitted, "more finding")} of this kind`)] : []),
    ...(isNew ? traceLines(first, report) : []),
    fixLine(fix),
  ];
}

export function fixLine(fix: Advice): Line {
  return { text: `  Fix: ${fix.text}`, style: "fix" };
}

/** The short form of a trace, without the application's output, which is on the terminal already. */
export function traceLines({ trace, fault }: Finding, report: TimeOrigin): Line[] {
  const { record, outcome } = trace;
  const steps = trace.steps.filter(({ kind }) => kind !== "output");
  const lines = steps.map((step) => `${formatStepTime(step, report).padStart(10)}  ${step.text}`);
  const kept = keptIndexesOf(steps, fault);
  const texts = kept.flatMap((index, position) => {
    const from = (kept[position - 1] ?? -1) + 1;
    if (index - from <= 1) return lines.slice(from, index + 1);
    return [`${"".padEnd(12)}(${index - from} more steps)`, ...lines.slice(index, index + 1)];
  });
  return [`Trace of ${record}:`, ...texts, `In the end  ${outcome}`].map((text, index) => ({
    text: `${index === 0 ? "  " : "    "}${text}`,
  }));
}

/**
 * Chooses the steps of a short trace: both ends, the finding's fault, and the record's own steps on either side of
 * that. The fault has hit one of those two, because a call is recorded at its end, and a request at its arrival.
 */
function keptIndexesOf(steps: readonly TraceStep[], fault: Finding["fault"]): number[] {
  const at = steps.findIndex(({ kind, timeMs }) => kind === "fault" && timeMs === fault?.startMs);
  const isOwn = ({ kind }: TraceStep): boolean => kind !== "fault" && kind !== "election";
  const decisive = [
    steps.findLastIndex((step, index) => index < at && isOwn(step)),
    at,
    steps.findIndex((step, index) => index > at && isOwn(step)),
  ];
  return [...steps.keys()].filter(
    (index) =>
      Math.min(index, steps.length - 1 - index) < TRACE_END_STEPS || decisive.includes(index),
  );
}

function findingLines(finding: Finding, above: Finding | undefined, report: AuditReport): Line[] {
  const { offsets, clientId, group, sampleKeys, fault, cause } = finding;
  const fields = {
    Offsets: formatOffsets(offsets),
    Keys: formatList(sampleKeys.map((key) => `"${key}"`)),
    Ids: formatList(finding.sampleIds ?? []),
    Client: clientId ?? "",
    Group: group ?? "",
    Fault: fault === null ? "" : describeFault(fault, report),
    Cause: cause === above?.cause ? "As above." : cause,
  };
  return [
    bullet(finding.message),
    ...Object.entries(fields)
      .filter(([, value]) => value !== "")
      .map(([name, value]) => ({ text: `    ${`${name}:`.padEnd(9)}${value}` })),
  ];
}

function warningLines({ message, fix }: Warning): Line[] {
  if (fix === undefined) return [bullet(message)];
  return [bullet(message), { text: `    Fix: ${fix.text}`, style: "fix" }];
}

export function section(heading: string, lines: readonly Line[]): Line[] {
  return lines.length === 0 ? [] : [{ text: `${heading}:`, style: "heading" }, ...lines];
}

export function bullet(text: string): Line {
  return { text: `  - ${text}` };
}
