import { FINDING_KINDS, type FindingKind } from "../checks/types.ts";
import type { AuditReport, Doubt } from "./types.ts";
import type { RunDetails } from "./reporter.ts";
import { formatGroup, formatSummary } from "./summary.ts";
import { escapeMarkup } from "./text.ts";
import { breakdownsIn, groupFindings, titlesOf } from "./verdict.ts";
import { traitsOf } from "../timeline/target-traits.ts";

export interface TestCase {
  readonly name: string;
  /** The message of `element`. Empty if the test case passed. */
  readonly failure: string;
  readonly element: "failure" | "error" | "skipped";
  readonly details: readonly string[];
}

export interface TestSuite {
  /** The last word of the suite's name and of its class name. */
  readonly kind: "audit" | "exploration";
  readonly durationMs: number;
  readonly properties: Readonly<Record<string, string | undefined>>;
  readonly cases: readonly TestCase[];
  readonly summary: string;
}

/**
 * Renders a report as JUnit XML. Every report has the same test cases, so that a CI server can track
 * them across runs: one for the run, one for the doubts, and one for each kind of finding. A test
 * case with only warnings passes, and has them as its output. Harm is a `failure`; a doubt or a run that
 * broke is an `error`, as for a test that could not be carried out.
 */
export function renderJunit(report: AuditReport, run?: RunDetails): string {
  const cases = [
    ...(run === undefined ? [] : [reasonsCase("the application ran", breakdownsIn(report))]),
    doubtsCase("audit", report.doubts),
    ...FINDING_KINDS.map((kind) => findingsCase(kind, report)),
  ];
  return renderSuite({
    kind: "audit",
    durationMs: report.timeline.endMs - report.timeline.startMs,
    properties: {
      verdict: report.verdict,
      scope: report.scope,
      target: report.target.name,
      profile: traitsOf(report.target).hasProfiles ? report.profile : undefined,
      command: run?.command.join(" "),
      seed: run?.seed?.toString(),
      faults: run?.faults.join(","),
      unsupported: run?.unsupportedScenarios.join(",") || undefined,
    },
    cases,
    summary: formatSummary(report, { run }),
  });
}

/** Renders a JUnit file that has one suite. */
export function renderSuite(suite: TestSuite): string {
  const { kind, durationMs, cases, summary } = suite;
  const count = (element: TestCase["element"]): number =>
    cases.filter((each) => each.failure !== "" && each.element === element).length;
  const skipped = count("skipped");
  const seconds = durationMs / 1000;
  const counts = `tests="${cases.length}" failures="${count("failure")}" errors="${count("error")}" time="${seconds.toFixed(3)}"`;
  const properties = Object.entries(suite.properties).flatMap(([name, value]) =>
    value === undefined ? [] : `      <property name="${name}" value="${escapeMarkup(value)}"/>`,
  );
  return `<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="holdfast" ${counts}>
  <testsuite name="holdfast ${kind}" ${counts}${skipped > 0 ? ` skipped="${skipped}"` : ""}>
    <properties>
${properties.join("\n")}
    </properties>
${cases.map((each) => renderCase(each, `holdfast.${kind}`)).join("\n")}
    <system-out>${escapeLines(summary.split("\n"))}</system-out>
  </testsuite>
</testsuites>
`;
}

export function doubtsCase(kind: TestSuite["kind"], doubts: readonly Doubt[]): TestCase {
  const reasons = doubts.map(({ reason, remedy }) => `${reason} ${remedy}`);
  return reasonsCase(`the ${kind} is conclusive`, reasons);
}

/** A test case that is an error if there is any reason. */
function reasonsCase(name: string, reasons: readonly string[]): TestCase {
  return { name, failure: reasons[0] ?? "", element: "error", details: reasons };
}

function findingsCase(kind: FindingKind, report: AuditReport): TestCase {
  const findings = report.findings.filter((finding) => finding.kind === kind);
  return {
    name: `no ${kind} records`,
    failure: titlesOf(findings.filter(({ severity }) => severity === "error")),
    element: "failure",
    details: groupFindings(findings).flatMap((group) => formatGroup(group, report).split("\n")),
  };
}

function renderCase({ name, failure, element, details }: TestCase, className: string): string {
  const start = `    <testcase classname="${className}" name="${escapeMarkup(name)}"`;
  if (details.length === 0) return `${start}/>`;
  const content =
    failure === ""
      ? `<system-out>${escapeLines(details)}</system-out>`
      : `<${element} message="${escapeMarkup(failure)}">${escapeLines(details)}</${element}>`;
  return `${start}>\n      ${content}\n    </testcase>`;
}

function escapeLines(lines: readonly string[]): string {
  return lines.map(escapeMarkup).join("\n");
}
