import { type AuditReport, FINDING_KINDS, type FindingKind } from "../audit/api/types.ts";
import type { RunDetails } from "./reporter.ts";
import { formatGroup, formatSummary } from "./summary.ts";
import { escapeMarkup } from "./text.ts";
import { groupFindings, titlesOf } from "./verdict.ts";

interface TestCase {
  readonly name: string;
  /** Empty if the test case passed. */
  readonly failure: string;
  readonly details: readonly string[];
}

/**
 * Renders a report as JUnit XML. Every report has the same test cases, so that a CI server can track
 * them across runs: one for the run, one for completeness, and one for each kind of finding. A test
 * case with only warnings passes, and has them as its output.
 */
export function renderJunit(report: AuditReport, run?: RunDetails): string {
  const cases = [
    ...(run === undefined ? [] : [reasonsCase("the application ran", run.failures)]),
    reasonsCase("the audit is complete", report.incomplete),
    ...FINDING_KINDS.map((kind) => findingsCase(kind, report)),
  ];
  const failures = cases.filter(({ failure }) => failure !== "").length;
  const seconds = (report.timeline.endMs - report.timeline.startMs) / 1000;
  const counts = `tests="${cases.length}" failures="${failures}" errors="0" time="${seconds.toFixed(3)}"`;
  const properties = Object.entries({
    profile: report.profile,
    command: run?.command.join(" "),
    seed: run?.seed?.toString(),
    faults: run?.faults.join(","),
  }).flatMap(([name, value]) =>
    value === undefined ? [] : `      <property name="${name}" value="${escapeMarkup(value)}"/>`,
  );
  return `<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="holdfast" ${counts}>
  <testsuite name="holdfast audit" ${counts}>
    <properties>
${properties.join("\n")}
    </properties>
${cases.map(renderCase).join("\n")}
    <system-out>${escapeLines(formatSummary(report, { run }).split("\n"))}</system-out>
  </testsuite>
</testsuites>
`;
}

function reasonsCase(name: string, reasons: readonly string[]): TestCase {
  return { name, failure: reasons[0] ?? "", details: reasons };
}

function findingsCase(kind: FindingKind, report: AuditReport): TestCase {
  const findings = report.findings.filter((finding) => finding.kind === kind);
  return {
    name: `no ${kind} records`,
    failure: titlesOf(findings.filter(({ severity }) => severity === "error")),
    details: groupFindings(findings).flatMap((group) => formatGroup(group, report).split("\n")),
  };
}

function renderCase({ name, failure, details }: TestCase): string {
  const start = `    <testcase classname="holdfast.audit" name="${name}"`;
  if (details.length === 0) return `${start}/>`;
  const content =
    failure === ""
      ? `<system-out>${escapeLines(details)}</system-out>`
      : `<failure message="${escapeMarkup(failure)}">${escapeLines(details)}</failure>`;
  return `${start}>\n      ${content}\n    </testcase>`;
}

function escapeLines(lines: readonly string[]): string {
  return lines.map(escapeMarkup).join("\n");
}
