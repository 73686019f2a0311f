import { principleOf } from "../../checks/verdict/principle.ts";
import {
  ABSENCE_TERMS,
  type AbsenceTerm,
  type AuditTotals,
  FINDING_KINDS,
  SEVERITIES,
  type Verdict,
} from "../../checks/results/types.ts";
import type { AuditReport, Finding } from "../model/types.ts";
import { describeAssumptions, KAFKA_PROFILE } from "../findings/assumptions.ts";
import { titleWordsOf } from "../findings/findings.ts";
import { describeAllowed } from "../findings/risks.ts";
import type { Part, Report } from "../model/reporter.ts";
import { describeScope } from "./scope.ts";
import { describeReproduction } from "./target-text.ts";
import { countOf, formatList, withoutZeros } from "../text/grammar.ts";
import { limitsOf } from "../exploration/text.ts";
import type { DistinctFailure } from "../model/exploration.ts";

/** The overall result of an audit, a run or an exploration, in words. */
export interface Conclusion {
  readonly verdict: Verdict;
  /** The most important fact, such as "12 acknowledged records lost". */
  readonly headline: string;
  /** The word before the headline: the verdict, or `broken` for a run that broke without a finding. */
  readonly label: Verdict | "broken";
  /** The lines below the headline, such as the one that limits a pass to what was broken. */
  readonly notes: readonly string[];
}

/** One mistake: findings of one severity, broken principle, process and sink. The first is its best example, and has its `kind` and `fix`. */
export interface FindingGroup extends Pick<Finding, "kind" | "severity" | "fix"> {
  /** For example "12 acknowledged records lost". */
  readonly title: string;
  /** The steps after which it has occurred, in their order. */
  readonly steps: readonly string[];
  /** The number of findings, without those that count the records of another again, as `lost` does for `missing`. */
  readonly caseCount: number;
  /** The cause of the example. It says so if other cases have another. */
  readonly cause: string;
  readonly findings: readonly [Finding, ...Finding[]];
}

/** A group in its report. In one of several trials, an error has the `trial` of its best example. */
export interface ShownGroup extends FindingGroup {
  readonly trial?: Part | DistinctFailure | undefined;
}

/**
 * A loss that needs no fault comes first, because it also happens in production every day. One that nothing explains comes
 * last, with that of an oversized record, whose fix prevents no other loss.
 */
function rankOfCause({ causeCode }: Finding): number {
  if (causeCode.endsWith("-replaced-by-copy")) return -2;
  if (causeCode.endsWith("-without-fault")) return -1;
  return Number(causeCode.endsWith("-without-output") || causeCode === "dropped-too-large");
}

function hasUsefulFix({ fix, causeCode }: Finding): boolean {
  return fix.changes.length > 0 && causeCode !== "dropped-too-large";
}

/** Returns the findings that fail a run. */
export function errorsIn({ findings }: Pick<AuditReport, "findings">): Finding[] {
  return findings.filter(({ severity }) => severity === "error");
}

/** Returns the findings that would fail a run without the option `known`. */
export function knownIn({ findings }: Pick<AuditReport, "findings">): Finding[] {
  return findings.filter(({ severity }) => severity === "known");
}

/** Returns the reasons why the run of an audit broke. */
export function breakdownsIn({ doubts }: Pick<AuditReport, "doubts">): string[] {
  return doubts.flatMap(({ code, reason }) => (code === "run-broke" ? reason : []));
}

/** The doubt about a likely loss has the same code, and comes before the one that names the signal. */
function interruptionIn({ doubts }: Pick<AuditReport, "doubts">): string | undefined {
  return doubts.findLast(({ code }) => code === "interrupted")?.reason;
}

export function conclusionOf(report: Report): Conclusion {
  const { verdict } = report;
  const notes = notesOf(report);
  const [breakdown] = breakdownsIn(report);
  // Outside a run, the profile is a flag of another command.
  const remedy = report.coverage ? KAFKA_PROFILE.runFlag : KAFKA_PROFILE.command;
  const common = { verdict, label: verdict, notes };
  const limit = partialRunLimitOf(report);
  if (verdict === "passed")
    return {
      ...common,
      headline: limit + passingHeadline(report),
      notes: [
        ...notes,
        ...describeScope(report),
        ...describeAllowed(report),
        ...describeAssumptions(report.assumptions, remedy),
      ],
    };
  if (verdict === "failed")
    return {
      ...common,
      headline: `${titlesOf(errorsIn(report))} ${limit}`.trimEnd(),
      notes: notes.concat(breakdown ?? interruptionIn(report) ?? []),
    };
  const subject = knownIn(report).length > 0 ? "Harm beyond the known findings" : "Data loss";
  return breakdown === undefined
    ? { ...common, headline: `${limit}${subject} is neither shown nor ruled out` }
    : { ...common, label: "broken", headline: breakdown.replace(/\.$/, "") };
}

/** Returns the words that keep the verdict of a partial run from being read as that of a whole one, or "". */
function partialRunLimitOf({ verdict, run, coverage }: Report): string {
  if (run?.isLastFailed && verdict === "passed") return "(last failed steps only) ";
  const leftOut = coverage?.leftOutByQuick;
  if (leftOut === undefined) return "";
  // The steps depend on the traffic, so a run whose application has sent nothing cannot count them.
  if (leftOut.length === 0) return "(quick set) ";
  return `(quick set, ${countOf(leftOut.length, "step")} left out) `;
}

function notesOf(report: Report): string[] {
  const { verdict, exploration } = report;
  const { reproduction, shard, isLastFailed, faults = [], scenarios = [] } = report.run ?? {};
  return [
    reproduction ? describeReproduction(reproduction, report) : [],
    shard
      ? `This is shard ${shard.index} of ${shard.count}. Combine all of them with holdfast merge.`
      : [],
    isLastFailed ? describeLastFailed(faults, scenarios) : [],
    exploration ? limitsOf(exploration, verdict) : [],
  ].flat();
}

function describeLastFailed(names: readonly string[], plays: readonly { name: string }[]): string {
  const steps = names.map(
    (name) => `${name} (${countOf(plays.filter((each) => each.name === name).length, "time")})`,
  );
  return `This is not a full run. It has played only the steps that had failed: ${formatList(steps)}. Run without --last-failed to play all.`;
}

/** Returns the saved trials of a report that has several trials, and undefined for that of a single one. */
export function trialsOf({
  parts,
  exploration,
}: Report): readonly (Part | DistinctFailure)[] | undefined {
  return parts ?? exploration?.failures;
}

/** An exploration does not count the time between its calls. */
export function durationMsOf({ timeline, exploration }: Report): number {
  return exploration?.elapsedMs ?? timeline.endMs - timeline.startMs;
}

/** Returns the findings as every format shows them: the errors first. Each failure of an exploration has its own. */
export function groupsOf(report: Report, onlyKind?: Finding["kind"]): ShownGroup[] {
  const grouped = (findings: readonly Finding[]): FindingGroup[] =>
    groupFindings(findings.filter(({ kind }) => kind === (onlyKind ?? kind)));
  const trials = trialsOf(report);
  if (trials === undefined) return grouped(report.findings);
  const all = trials.map(({ findings }) => findings);
  return [
    ...(report.parts ? [all.flat()] : all).flatMap(grouped).map((group) => ({
      ...group,
      trial: trials.find(({ findings }) => findings.includes(group.findings[0])),
    })),
    ...grouped(report.findings.filter(({ severity }) => severity !== "error")),
  ];
}

/** Groups the findings by their mistake. The group whose fix matters most comes first, and errors precede warnings. */
export function groupFindings(findings: readonly Finding[]): FindingGroup[] {
  const mistakes = [...Map.groupBy(findings, breachOf).values()].flatMap(bySinks);
  return mistakes
    .map(bestFirst)
    .sort(byImportance)
    .map((group) => {
      const [{ kind, severity, fix }] = group;
      const inOrder = group.toSorted((a, b) => a.startMs - b.startMs);
      const steps = [...new Set(inOrder.flatMap((each) => each.steps ?? []))];
      const title = titlesOf(group.toSorted(byKind));
      return { kind, severity, fix, title, steps, findings: group, ...casesOf(group) };
    });
}

function casesOf(findings: FindingGroup["findings"]): Pick<FindingGroup, "caseCount" | "cause"> {
  const [{ kind, cause }] = findings;
  const repeated = new Set(findings.map(({ sameRecordsAs }) => sameRecordsAs));
  const cases = findings.filter((each) => each.kind === kind || !repeated.has(each.kind));
  const alikeCount = cases.filter((each) => each.cause === cause).length;
  const limit = `That describes ${alikeCount} of the ${cases.length} cases; the report has the rest.`;
  return {
    caseCount: cases.length,
    cause: alikeCount < cases.length ? `${cause} ${limit}` : cause,
  };
}

/** Only an error of a run has a process. Otherwise, the client library stands for it. */
function breachOf(finding: Finding): string {
  const { severity, causeCode, signatures, fix } = finding;
  return [
    severity,
    principleOf(finding, causeCode),
    signatures?.[0]?.process ?? fix.library,
  ].join();
}

/** A mistake that costs a record its outputs in two sinks costs another only the second, so those share a group. */
function bySinks(findings: readonly Finding[]): FindingGroup["findings"][] {
  const sinksOf = ({ signatures = [] }: Finding) => [
    ...new Set(signatures.map(({ sink }) => sink)),
  ];
  const widestFirst = findings.map(sinksOf).sort((a, b) => b.length - a.length);
  const groups = Map.groupBy(findings, (finding) =>
    widestFirst.find((sinks) => sinksOf(finding).every((sink) => sinks.includes(sink))),
  );
  return [...groups.values()];
}

/** The best example is the first finding of the most important cause. */
function bestFirst(findings: FindingGroup["findings"]): FindingGroup["findings"] {
  const byCause = Map.groupBy(findings, ({ kind, causeCode }) => `${kind} ${causeCode}`);
  const [best] = [...byCause.values()].sort(byImportance)[0] ?? findings;
  return [best, ...findings.filter((each) => each !== best)];
}

function byKind(a: Finding, b: Finding): number {
  return FINDING_KINDS.indexOf(a.kind) - FINDING_KINDS.indexOf(b.kind);
}

function byImportance(a: FindingGroup["findings"], b: FindingGroup["findings"]): number {
  const difference = (rankOf: (first: Finding) => number): number => rankOf(a[0]) - rankOf(b[0]);
  return (
    difference(({ severity }) => SEVERITIES.indexOf(severity)) ||
    difference((finding) => Number(!hasUsefulFix(finding))) ||
    byKind(a[0], b[0]) ||
    difference(rankOfCause) ||
    totalOf(b) - totalOf(a)
  );
}

/** Returns the counts of records that apply: an application may only produce, or only consume. */
export function recordCountsOf({
  sent,
  acknowledged,
  stored,
  delivered,
}: AuditTotals): Record<string, number | null> {
  return { ...(sent > 0 && { sent, acknowledged, stored }), ...(delivered > 0 && { delivered }) };
}

const TERM_WORDS: Readonly<Partial<Record<AbsenceTerm, string>>> = {
  beforeStart: "before the consumer's start",
  removed: "removed by a step",
};

/** Returns the terms that add up to the accepted inputs, by their words. Empty ones are left out. */
export function termsOf({
  arrived = 0,
  alternatives = [],
  absent,
}: AuditTotals): Record<string, number> {
  return withoutZeros({
    arrived,
    ...Object.fromEntries(alternatives.map(({ sink, count }) => [`in ${sink}`, count])),
    ...Object.fromEntries(
      ABSENCE_TERMS.map((term) => [TERM_WORDS[term] ?? term, absent?.[term] ?? 0]),
    ),
  });
}

/**
 * For example "12 acknowledged records lost, 3 records duplicated". Records that are `missing` and in
 * another finding too are counted once, as missing.
 */
export function titlesOf(
  findings: readonly Pick<
    Finding,
    "kind" | "causeCode" | "count" | "sameRecordsAs" | "isUnaccepted"
  >[],
): string {
  const titles = [...Map.groupBy(findings, titleWordsOf)].flatMap(
    ([{ noun, condition }, group]) => {
      const [{ kind }] = group;
      const counted = totalOf(findings.filter(({ sameRecordsAs }) => sameRecordsAs === kind));
      const rest = totalOf(group) - counted;
      if (rest > 0) return `${countOf(rest, counted > 0 ? `more ${noun}` : noun)} ${condition}`;
      if (kind === "wrong-output") return `${noun} ${condition} according to --check`;
      return kind === "stalled" ? "application stalled" : [];
    },
  );
  return titles.join(", ");
}

export function totalOf(findings: readonly Pick<Finding, "count">[]): number {
  return findings.reduce((sum, { count }) => sum + count, 0);
}

function passingHeadline({ findings, totals, scope }: AuditReport): string {
  const known = knownIn({ findings });
  if (known.length > 0) return `No error other than the known findings: ${titlesOf(known)}`;
  const committedCount = totals.committedUnchecked;
  const titles = [
    committedCount && `${countOf(committedCount, "record")} committed without an output`,
    titlesOf(findings),
  ].filter(Boolean);
  const but = titles.length > 0 ? `, but with ${titles.join(", ")}` : "";
  if (committedCount !== undefined) return `No error found (end to end)${but}`;
  if (scope === "end-to-end") return `${describeArrivals(totals, findings)} (end to end)${but}`;
  if (scope === "aggregate") return `The output is right according to --check${but}`;
  const isIdle = findings.length + totals.sent + totals.delivered === 0;
  const fact = isIdle ? "No record was produced or consumed" : "No acknowledged record lost";
  return `${fact} (at the brokers only)${but}`;
}

function describeArrivals(
  { accepted, arrived }: AuditTotals,
  findings: readonly Finding[],
): string {
  if (findings.some(({ kind }) => kind === "missing" || kind === "blocked"))
    return "No ordinary record is missing";
  return arrived === accepted ? "Every accepted record arrived" : "No accepted record is missing";
}
