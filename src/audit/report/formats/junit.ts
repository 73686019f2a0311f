import { FINDING_KINDS, type FindingKind } from "../../checks/results/types.ts";
import type { Report } from "../model/reporter.ts";
import { titleOfStep } from "../summary/steps.ts";
import { formatDoubt, formatGroup, formatSummary } from "../summary/summary.ts";
import { escapeMarkup } from "../text/markup.ts";
import type { Step } from "../model/types.ts";
import {
  knownIn,
  breakdownsIn,
  durationMsOf,
  errorsIn,
  groupsOf,
  titlesOf,
} from "../summary/verdict.ts";
import { traitsOf } from "../../../timeline/target-traits.ts";
import { STATE_NAMES } from "../exploration/text.ts";
import type { FaultPoint } from "../model/exploration.ts";
import { knownReasonsOf } from "../findings/known.ts";

interface TestCase {
  readonly name: string;
  /** The message of `element`. Empty if the test case passed. */
  readonly failure: string;
  readonly element: "failure" | "error" | "skipped";
  readonly details: readonly string[];
  /** Set for a step. */
  readonly durationMs?: number;
}

/**
 * Renders a report as JUnit XML. Every report has some test cases in common, so that a CI server can track
 * them across runs: one for the run, one for the doubts, and one for each kind of finding. A test
 * case with only warnings passes, and has them as its output. Harm is a `failure`; a doubt or a run that
 * broke is an `error`, as for a test that could not be carried out. A run adds one for each step, and an
 * exploration one for each point. Known harm is `skipped`, as pytest reports an expected failure.
 */
export function renderJunit(report: Report): string {
  const unplayed = (report.earlyEnd?.unplayedSteps ?? []).map((name) => ({ name }));
  const cases = [
    ...(report.run === undefined ? [] : [reasonsCase("the application ran", breakdownsIn(report))]),
    reasonsCase(
      "the audit is conclusive",
      report.doubts.map(({ reason, remedy }) => `${reason} ${remedy}`),
      report.doubts.flatMap((doubt) => formatDoubt(doubt).split("\n")),
    ),
    ...FINDING_KINDS.map((kind) => findingsCase(kind, report)),
    ...[...(report.steps ?? []), ...unplayed].map(stepCase),
    ...(report.exploration?.points ?? []).map((point) => pointCase(point, report)),
  ];
  const count = (element: TestCase["element"]): number =>
    cases.filter((each) => each.failure !== "" && each.element === element).length;
  const skipped = count("skipped");
  const seconds = durationMsOf(report) / 1000;
  const counts = `tests="${cases.length}" failures="${count("failure")}" errors="${count("error")}" time="${seconds.toFixed(3)}"`;
  const properties = Object.entries(propertiesOf(report)).flatMap(([name, value]) =>
    value === undefined ? [] : `      <property name="${name}" value="${escapeMarkup(value)}"/>`,
  );
  return `<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="holdfast" ${counts}>
  <testsuite name="holdfast audit" ${counts}${skipped > 0 ? ` skipped="${skipped}"` : ""}>
    <properties>
${properties.join("\n")}
    </properties>
${cases.map(renderCase).join("\n")}
    <system-out>${escapeLines(formatSummary(report).split("\n"))}</system-out>
  </testsuite>
</testsuites>
`;
}

function propertiesOf(report: Report): Record<string, string | undefined> {
  const { run } = report;
  return {
    verdict: report.verdict,
    scope: report.scope,
    target: report.target.name,
    profile: traitsOf(report.target).hasProfiles ? report.profile : undefined,
    command: run?.command.join(" "),
    seed: run?.seed?.toString(),
    lastFailedOnly: run?.isLastFailed?.toString(),
    faults: run?.faults.join(","),
    unsupported: run?.unsupportedScenarios.join(",") || undefined,
  };
}

/** A CI server takes test cases with the same name for one, so a repetition of a step gets a number. */
function stepCase(step: Partial<Step>, index: number, all: readonly Partial<Step>[]): TestCase {
  const { name = "", aim = "", result, note = "not played", durationMs = 0 } = step;
  const { length } = all
    .slice(0, index)
    .filter((each) => each.name === name && (each.aim ?? "") === aim);
  return {
    name: [name, aim, length > 0 ? `#${length + 1}` : ""].filter(Boolean).join(" "),
    failure: note,
    element: result === "failed" ? "failure" : "skipped",
    details: [step.title ?? titleOfStep(name)],
    durationMs,
  };
}

/** A point that has neither survived nor failed is skipped. */
function pointCase(
  { id: name, state, failure, note, description }: FaultPoint,
  { exploration }: Report,
): TestCase {
  if (state === "survived") return { name, failure: "", element: "failure", details: [] };
  const found = exploration?.failures.find(({ number }) => number === failure);
  return {
    name,
    failure: found?.title ?? STATE_NAMES[state],
    element: state === "failed" ? "failure" : "skipped",
    details: [note ?? description, found?.replay ?? []].flat(),
  };
}

/** A test case that is an error if there is any reason. */
function reasonsCase(name: string, reasons: readonly string[], details = reasons): TestCase {
  return { name, failure: reasons[0] ?? "", element: "error", details };
}

function findingsCase(kind: FindingKind, report: Report): TestCase {
  const findings = report.findings.filter((finding) => finding.kind === kind);
  const errors = errorsIn({ findings });
  const known = knownIn({ findings });
  const isKnown = errors.length === 0 && known.length > 0;
  return {
    name: `no ${kind} records`,
    failure: isKnown ? `Known (${knownReasonsOf(known)}): ${titlesOf(known)}` : titlesOf(errors),
    element: isKnown ? "skipped" : "failure",
    details: groupsOf(report, kind).flatMap((group) => formatGroup(group).split("\n")),
  };
}

function renderCase({ name, failure, element, details, durationMs }: TestCase): string {
  const start =
    durationMs === undefined
      ? `    <testcase classname="holdfast.audit" name="${escapeMarkup(name)}"`
      : `    <testcase classname="holdfast.steps" name="${escapeMarkup(name)}" time="${(durationMs / 1000).toFixed(3)}"`;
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
