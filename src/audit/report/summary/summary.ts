// The summary of an audit, a run or an exploration. `layout.ts` turns it into text.
import type { TargetInfo } from "../../../faults/model/fault-target.ts";
import { UPGRADE_ADVICE } from "../advice/advice.ts";
import {
  abridge,
  type Entry,
  formatLines,
  formatWhole,
  type Line,
  paragraph,
  type Summary,
  type WarningEntry,
} from "./layout.ts";
import type { Report } from "../model/reporter.ts";
import { describeDetails } from "./scope.ts";
import { describeStepTotals } from "./steps.ts";
import { describeTarget, labeledReplaysOf, unsupportedHeadingOf } from "./target-text.ts";
import { countOf, formatCount, formatCounts, formatList } from "../text/grammar.ts";
import {
  describeFault,
  formatQuote,
  formatSeconds,
  formatStepTime,
  partitionName,
} from "../text/values.ts";
import type { Doubt, Finding, Quote, TraceStep, Warning } from "../model/types.ts";
import {
  conclusionOf,
  type ShownGroup,
  groupsOf,
  durationMsOf,
  recordCountsOf,
  titlesOf,
  termsOf,
} from "./verdict.ts";
import { describeEffort, describeShrinking, formatStates } from "../exploration/text.ts";
import { INCOMPLETE_ENTRY_NOTE, knownEntriesOf, knownReasonsOf } from "../findings/known.ts";

export interface SummaryOptions {
  /** Whether to use ANSI colors. Default: false. */
  readonly color?: boolean | undefined;
}

/** The number of steps that a trace keeps at each end. */
const TRACE_END_STEPS = 5;
const MAX_LISTED_ITEMS = 3;
const MAX_LISTED_STEPS = 8;

/** Formats a report for a file or a test's failure message. The first line is the verdict. */
export function formatSummary(report: Report, { color }: SummaryOptions = {}): string {
  return formatWhole(summaryOf(report), color);
}

export function summaryOf(report: Report): Summary {
  const groups = groupsOf(report);
  const withSeverity = (wanted: Finding["severity"]) =>
    groups.filter(({ severity }) => severity === wanted);
  const warned = Map.groupBy(withSeverity("warning"), ({ kind }) => kind);
  return {
    conclusion: conclusionOf(report),
    reasons: [
      ...withSeverity("error").map((group, index) => causeEntry(group, index === 0)),
      ...report.doubts.map(doubtEntry),
      ...withSeverity("known").map((group) => causeEntry(group, false)),
    ],
    warnings: [
      ...Array.from(warned.values(), warnedKindEntry),
      ...report.warnings
        .filter(({ code }) => report.doubts.every((doubt) => doubt.code !== code))
        .map(warningEntry),
      ...unsupportedEntries(report.target, report.run?.unsupportedScenarios ?? []),
    ],
    details: [...describeStepTotals(report), ...describeDetails(report)],
    totals: totalsOf(report),
  };
}

/** Formats the findings of one cause in full, without colors. */
export function formatGroup(group: ShownGroup): string {
  return formatLines(causeEntry(group, true));
}

/** Formats a doubt in full, without colors. */
export function formatDoubt(doubt: Doubt): string {
  return formatLines(doubtEntry(doubt));
}

function totalsOf(report: Report): string[] {
  const { totals, timeline, run, exploration } = report;
  const terms = formatCounts(termsOf(totals), " + ") || "0 arrived";
  const [noun, traffic] =
    totals.accepted === undefined
      ? ["Records", formatCounts(recordCountsOf(totals))]
      : ["Ids", `${formatCount(totals.accepted)} accepted = ${terms}`];
  const duration = formatSeconds(durationMsOf(report));
  const seed = typeof run?.seed === "number" ? `, seed ${run.seed}` : "";
  return [
    ...(exploration
      ? [`Points: ${formatStates(exploration.points) || "none"}. ${describeEffort(exploration)}.`]
      : []),
    (traffic === "" ? "" : `${noun}${exploration ? " (all runs)" : ""}: ${traffic}. `) +
      `${countOf(timeline.faults.length, "fault")} in ${duration} ${describeTarget(report)}${seed}.`,
  ];
}

/** Each error says where it happened, and under which fault. Only the main one has a trace. */
function causeEntry(group: ShownGroup, isMain: boolean): Entry {
  const { kind, severity, title, steps, findings, caseCount, cause, fix, trial } = group;
  const [finding] = findings;
  const heading = `${severity} [${kind}]: ${title}${trial ? ` (${trial.name.toLowerCase()})` : ""}`;
  const example = [
    ...field(caseCount > 1 ? `One of ${caseCount} cases` : "Found", finding.message),
    ...field("Where", placesOf(findings)),
    ...field("Fault", finding.fault === null ? "" : describeFault(finding.fault, finding.originMs)),
  ];
  const hasExample = isMain || severity === "error";
  // The line with the example's fault names its step.
  const isNamed = hasExample && steps.every((step) => step === finding.fault?.scenario);
  return [
    paragraph("", heading, severity),
    ...field("After", isNamed ? "" : formatList(steps, MAX_LISTED_STEPS)),
    ...(hasExample ? example : []),
    ...field("Cause", cause),
    ...(isMain ? traceLines(finding) : []),
    ...quoteLines(finding.quotes),
    ...field("Fix", isMain ? `${fix.text} ${UPGRADE_ADVICE}` : fix.text, "fix"),
    ...knownLines(findings),
    ...trialLines(trial, isMain),
  ];
}

/** Says how to mark errors as known, or why they are marked. An entry is never wrapped, because the user copies it. */
function knownLines(findings: readonly Finding[]): Line[] {
  const entries = knownEntriesOf(findings);
  if (entries.length === 0) return field("Reason", knownReasonsOf(findings));
  const heading =
    'To mark it as known for the kinds of fault in "after", add this to "known:" in holdfast.yaml, with your reason:';
  return [
    paragraph("  ", heading),
    ...entries.map((text) => ({ text: `  ${text}` })),
    paragraph("  ", INCOMPLETE_ENTRY_NOTE),
  ];
}

/** Says how to repeat one of several trials. A command is never wrapped, because the user copies it. */
function trialLines(trial: ShownGroup["trial"], isMain: boolean): Line[] {
  const replays = labeledReplaysOf(trial).map((pair) => ({ text: `  ${pair.join(": ")}` }));
  if (trial === undefined || !("plan" in trial)) return replays;
  const events = isMain ? trial.events : [];
  const hiddenCount = events.length - MAX_LISTED_ITEMS;
  return [
    ...field("Points", formatList(trial.points, MAX_LISTED_ITEMS)),
    ...field("Plan", describeShrinking(trial)),
    ...events
      .slice(0, MAX_LISTED_ITEMS)
      .map((event, index) => paragraph(`    ${index + 1}. `, event)),
    ...(hiddenCount > 0 ? [{ text: `    (${hiddenCount} more)` }] : []),
    ...replays,
  ];
}

/** For example `orders-0, orders-2; client "billing-1"; group "billing"`. */
function placesOf(findings: readonly Finding[]): string {
  const listOf = (nameOf: (finding: Finding) => string | null, label = ""): string[] => {
    const names = [...new Set(findings.map(nameOf))].flatMap((name) => name || []);
    return names.length === 0 ? [] : [`${label}${formatList(names, MAX_LISTED_ITEMS)}`];
  };
  return [
    ...listOf(partitionName),
    ...listOf(({ clientId }) => clientId, "client "),
    ...listOf(({ group }) => group, "group "),
  ].join("; ");
}

/** All causes of one kind of warning share a line. */
function warnedKindEntry(groups: readonly [ShownGroup, ...ShownGroup[]]): WarningEntry {
  const findings = groups.flatMap((group) => group.findings);
  const [{ kind, cause }] = groups;
  const text = findings.length === 1 ? groups[0].findings[0].message : `${titlesOf(findings)}.`;
  const isShared = findings.every((each) => each.cause === cause);
  return {
    whole: groups.flatMap((group) => causeEntry(group, false)),
    brief: abridge(`warning [${kind}]: `, isShared ? `${text} ${cause}` : text, "warning"),
  };
}

function doubtEntry({ reason, remedy, quotes }: Doubt): Entry {
  return [
    paragraph("", `doubt: ${reason}`, "inconclusive"),
    ...quoteLines(quotes),
    ...field("Remedy", remedy, "fix"),
  ];
}

function quoteLines(quotes: readonly Quote[] | undefined): Line[] {
  if (quotes === undefined) return [];
  return [
    { text: "  The application printed:" },
    ...quotes.flatMap((quote) => [
      paragraph(`${formatStepTime(quote, quote.originMs).padStart(14)}  `, formatQuote(quote)),
      ...(quote.frame
        ? [{ text: `${"".padEnd(16)}at ${quote.frame.file}:${quote.frame.line}` }]
        : []),
    ]),
  ];
}

function warningEntry({ message, fix }: Pick<Warning, "message" | "fix">): WarningEntry {
  return {
    whole: [paragraph("warning: ", message, "warning"), ...field("Fix", fix?.text ?? "", "fix")],
    brief: abridge("warning: ", message, "warning"),
  };
}

/** Lists the scenarios that a target cannot do, or counts them. */
function unsupportedEntries(target: TargetInfo, names: readonly string[]): WarningEntry[] {
  const listed = (max: number): Line =>
    paragraph("", `${unsupportedHeadingOf(target)}: ${formatList(names, max)}`);
  return names.length === 0 ? [] : [{ whole: [listed(Infinity)], brief: listed(1) }];
}

/** A labeled text below a heading, or no line if the text is empty. */
function field(label: string, text: string, style?: Line["style"]): Line[] {
  return text === "" ? [] : [paragraph(`  ${label}: `, text, style)];
}

function traceLines({ trace, fault, originMs }: Finding): Line[] {
  const { steps } = trace;
  const stepLine = (step: TraceStep): Line =>
    paragraph(`${formatStepTime(step, originMs).padStart(14)}  `, step.text);
  const kept = keptIndexesOf(steps, fault);
  const lines = kept.flatMap((index, position) => {
    const from = (kept[position - 1] ?? -1) + 1;
    if (index - from <= 1) return steps.slice(from, index + 1).map(stepLine);
    const gap = { text: `${"".padEnd(16)}(${index - from} more steps)` };
    return [gap, ...steps.slice(index, index + 1).map(stepLine)];
  });
  return [
    paragraph("  ", `Trace of ${trace.record}:`),
    ...lines,
    paragraph("    In the end  ", trace.outcome),
  ];
}

/**
 * Chooses the steps of a short trace: both ends, the decisive steps, the finding's fault, and the record's own steps on either side of
 * that. The fault has hit one of those two, because a call is recorded at its end, and a request at its arrival.
 */
function keptIndexesOf(steps: readonly TraceStep[], fault: Finding["fault"]): number[] {
  const at = steps.findIndex(({ kind, timeMs }) => kind === "fault" && timeMs === fault?.startMs);
  const isOwn = ({ kind }: TraceStep): boolean => !["fault", "election"].includes(kind);
  const decisive = [
    ...steps.flatMap(({ isDecisive }, index) => (isDecisive ? index : [])),
    steps.findLastIndex((step, index) => index < at && isOwn(step)),
    at,
    steps.findIndex((step, index) => index > at && isOwn(step)),
  ];
  return [...steps.keys()].filter(
    (index) =>
      Math.min(index, steps.length - 1 - index) < TRACE_END_STEPS || decisive.includes(index),
  );
}
