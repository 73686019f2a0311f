import { groupBy } from "../base/group-by.ts";
import { type AuditReport, type Finding, FINDING_TITLES } from "../audit/api/types.ts";
import type { RunDetails } from "./reporter.ts";
import { countOf } from "./text.ts";

/** The overall result of an audit and of its run. */
export interface Verdict {
  readonly status: "passed" | "failed" | "incomplete";
  /** The most important fact, such as "12 acknowledged records lost". */
  readonly headline: string;
  /** Why the run failed and why the audit is incomplete, without repeating the headline. */
  readonly reasons: readonly string[];
}

/** Findings of one kind and severity that the same change prevents. */
export interface FindingGroup extends Pick<Finding, "kind" | "severity" | "fix"> {
  /** For example "12 acknowledged records lost". */
  readonly title: string;
  readonly findings: readonly Finding[];
}

export function verdictOf(report: AuditReport, run?: RunDetails): Verdict {
  const failures = run?.failures ?? [];
  const reasons = [...failures, ...report.incomplete];
  const errors = report.findings.filter(({ severity }) => severity === "error");
  if (errors.length > 0) return { status: "failed", headline: titlesOf(errors), reasons };
  const [failure] = failures;
  if (failure !== undefined) {
    return { status: "failed", headline: failure.replace(/\.$/, ""), reasons: reasons.slice(1) };
  }
  if (!report.ok) {
    return { status: "incomplete", headline: "The audit cannot rule out data loss", reasons };
  }
  return { status: "passed", headline: passingHeadline(report), reasons };
}

/** Groups the findings, and keeps their order. */
export function groupFindings(findings: readonly Finding[]): FindingGroup[] {
  const groups = groupBy(findings, ({ kind, severity, fix }) => `${kind} ${severity} ${fix.text}`);
  return Array.from(groups.values(), (group) => {
    const [{ kind, severity, fix }] = group;
    return { kind, severity, fix, title: titlesOf(group), findings: group };
  });
}

/** For example "12 acknowledged records lost, 3 records duplicated". */
export function titlesOf(findings: readonly Finding[]): string {
  const titles = [...groupBy(findings, ({ kind }) => kind)].map(([kind, group]) => {
    const { noun, fate } = FINDING_TITLES[kind];
    const total = group.reduce((sum, { count }) => sum + count, 0);
    return `${countOf(total, noun)} ${fate}`;
  });
  return titles.join(", ");
}

function passingHeadline({ findings, totals }: AuditReport): string {
  if (findings.length > 0) return `No acknowledged record lost, but ${titlesOf(findings)}`;
  if (totals.sent + totals.delivered === 0) return "No record was produced or consumed";
  return "No acknowledged record lost";
}
