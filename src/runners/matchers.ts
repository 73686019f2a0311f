import type { AuditOptions } from "../audit/checks/results/types.ts";
import { ClusterError } from "../client/errors.ts";
import type { WaitOptions } from "../kit/control/api/types.ts";
import type { Cluster } from "../kit/control/client/cluster.ts";
import type { Traffic, TrafficEvidence } from "../kit/control/client/traffic.ts";
import type { Report } from "../audit/report/model/reporter.ts";
import type { AuditReport } from "../audit/report/model/types.ts";
import { describeAssumptions, KAFKA_PROFILE } from "../audit/report/findings/assumptions.ts";
import { formatWhole } from "../audit/report/summary/layout.ts";
import { formatSummary, summaryOf } from "../audit/report/summary/summary.ts";
import { formatCount } from "../audit/report/text/grammar.ts";
import { printableLines } from "../audit/report/text/printable.ts";
import { groupFindings } from "../audit/report/summary/verdict.ts";
import { describeAllowed } from "../audit/report/findings/risks.ts";
import { lineInLibraryTerms } from "../run/engine/option-table/library-terms.ts";
import { type MatcherContext, tiedToTest } from "./pending-matcher.ts";
import { describeFailure } from "./traffic-failure.ts";

type TrafficChecks = Pick<AuditOptions, "allow"> & { failOn?: readonly "duplicated"[] | undefined };

type ArgumentsFor<Subject> = Subject extends AuditReport
  ? []
  : [options?: (Subject extends Traffic ? TrafficChecks : AuditOptions) & WaitOptions];

// oxlint-disable-next-line typescript/ban-ts-comment -- Only a project without Vitest has the error.
/** @ts-ignore */
type VitestAssertion<Subject> = ReturnType<typeof import("vitest").expect<Subject>>;

/** The matchers that `holdfast-kafka/matchers` adds to an assertion about `Subject`. Under Vitest, `this` gives the subject. */
export interface HoldfastMatchers<Subject = never> {
  /**
   * For a traffic, it stops it, and asserts that no id is lost and, with `failOn: ["duplicated"]`, that none is duplicated.
   * The audit of each topic that was sent its ids must pass too, since it began. The failure message has the count, where the ids
   * were last seen, and the audit's cause and fix.
   *
   * Otherwise it asserts that the verdict of an audit is `passed`. For a cluster, it runs `cluster.audit(options)`. For a
   * report, it takes no options and asserts at once. The failure message is the audit's summary.
   *
   * For a traffic or a cluster, it must be awaited, or the test fails. A pass prints its findings, what it has assumed, and
   * the risks that `allow` has matched. A test file prints each line once.
   *
   * With `.not`, it asserts that the verdict is `failed`. An `inconclusive` audit satisfies neither.
   * A test in which writes fail must state their number in `failedWrites`.
   */
  toHaveNoDataLoss<Actual = unknown>(
    this: [Subject] extends [never] ? VitestAssertion<Actual> | object : unknown,
    ...args: ArgumentsFor<NonNullable<[Subject] extends [never] ? Actual : Awaited<Subject>>>
  ): Promise<void> | undefined;
}

/* oxlint-disable typescript/no-namespace, typescript/no-empty-object-type -- The runners define these extension points. */
declare module "vitest" {
  // Vitest 4 and 5 give this interface different type parameters. A declaration without any merges with both.
  interface Matchers extends HoldfastMatchers {}
}

declare global {
  // The extension point of @types/jest.
  namespace jest {
    interface Matchers<R, T> extends HoldfastMatchers<T> {}
  }
}

// @ts-expect-error: `expect` comes with @jest/globals. In a declaration file, its absence is no error.
declare module "expect" {
  interface Matchers<R, T> extends HoldfastMatchers<T> {}
}
/* oxlint-enable typescript/no-namespace, typescript/no-empty-object-type */

interface MatcherResult {
  readonly pass: boolean;
  readonly message: () => string;
}

/** The lines that have been printed. Vitest and Jest load this module again for each test file. */
const printedLines = new Set<string>();

/** The matcher for Vitest and Jest. Register it with `expect.extend({ toHaveNoDataLoss })`. */
export function toHaveNoDataLoss(
  this: MatcherContext,
  received: unknown,
  options?: AuditOptions & WaitOptions,
): MatcherResult | Promise<MatcherResult> {
  const isNegated = this.isNot === true;
  if (isTraffic(received))
    return tiedToTest(this, received, resultOfTraffic(received, options ?? {}, isNegated));
  if (isAuditable(received))
    return tiedToTest(
      this,
      received,
      received.audit(options).then((report) => resultOf(report, isNegated)),
    );
  if (!isReport(received)) {
    throw new TypeError(
      "toHaveNoDataLoss() expects a traffic, a cluster, or the awaited result of cluster.audit() or run().",
    );
  }
  if (options !== undefined) {
    throw new TypeError(
      "toHaveNoDataLoss() cannot apply options to a report. Pass them to cluster.audit().",
    );
  }
  return resultOf(received, isNegated);
}

function resultOf(report: AuditReport, isNegated: boolean): MatcherResult {
  if (!isNegated && report.ok) {
    const found = groupFindings(report.findings).map(
      ({ severity, title }) =>
        `Passed with ${severity === "known" ? "a known finding" : "a warning"}: ${title}.`,
    );
    printOnce([...found, ...caveatsOf(report)]);
  }
  if (!isNegated) return { pass: report.ok, message: () => messageOf(report) };
  return {
    pass: report.verdict !== "failed",
    message: () => `Expected the audit to find an error.\n\n${messageOf(report)}`,
  };
}

/** Returns the summary of a report. That of a run names the options of `run()`, and not the flags of `holdfast run`. */
function messageOf(report: Report): string {
  const isRun = report.run !== undefined && report.exploration === undefined;
  return isRun ? formatWhole(summaryOf(report), false, lineInLibraryTerms) : formatSummary(report);
}

async function resultOfTraffic(
  traffic: Traffic,
  { failOn = [], allow, timeoutMs, ...others }: AuditOptions & WaitOptions,
  isNegated: boolean,
): Promise<MatcherResult> {
  if (Object.keys(others).length > 0 || !["", "duplicated"].includes(String(failOn))) {
    throw new TypeError(
      'For a traffic, toHaveNoDataLoss() takes only failOn: ["duplicated"], allow and timeoutMs. ' +
        "For the audit's other options, such as a guarantee of order, also call it with the cluster.",
    );
  }
  const checksDuplicates = failOn.length > 0;
  const evidence = await traffic.stopWithEvidence({ allow, timeoutMs }, checksDuplicates);
  const { lost, duplicated, waiting = [], stall, audit } = evidence;
  const failures = checksDuplicates ? duplicated : [];
  const hasAuditFailed = audit?.verdict === "failed";
  if (lost.length + failures.length > 0 || (hasAuditFailed && waiting.length > 0))
    return { pass: false, message: () => describeFailure(evidence, failures) };
  // A stall is no known loss, so it does not satisfy `.not` either.
  if (stall !== undefined && !hasAuditFailed) throw new ClusterError("TIMEOUT", stall);
  return resultOfCompleteSink(evidence, isNegated);
}

function resultOfCompleteSink(evidence: TrafficEvidence, isNegated: boolean): MatcherResult {
  const { acknowledged, audit } = evidence;
  const count = `${formatCount(acknowledged.length)} acknowledged ids have arrived`;
  // A redelivery may have replaced what the cluster has lost, and a risk needs no loss.
  if (audit !== null && !audit.ok && (!isNegated || audit.verdict === "failed"))
    return {
      pass: false,
      message: () => `All ${count}, but the audit has not passed.\n\n${formatSummary(audit)}`,
    };
  if (!isNegated) printOnce(caveatsOfTraffic(evidence));
  return { pass: true, message: () => `Expected a loss, but all ${count}.` };
}

function caveatsOfTraffic({ acknowledged, duplicated, audit }: TrafficEvidence): string[] {
  const caveats = audit === null ? [] : caveatsOf(audit);
  if (duplicated.length === 0) return caveats;
  return [
    ...caveats,
    `Warning: ${duplicated.length} of ${acknowledged.length} ids are duplicated. To fail on that, pass failOn: ["duplicated"].`,
  ];
}

/** Returns the lines that limit what a pass shows. */
function caveatsOf(report: AuditReport): string[] {
  const remedy = report.coverage ? KAFKA_PROFILE.runOption : KAFKA_PROFILE.option;
  return [
    ...describeAllowed(report),
    ...describeAssumptions(report.assumptions, remedy),
    ...report.warnings.flatMap(({ code, message }) => (code === "flush-ms-ignored" ? message : [])),
  ];
}

/** A runner shows no message of a matcher that passes. Jest would add a stack trace to the output of `console`. */
function printOnce(lines: readonly string[]): void {
  for (const line of lines) {
    if (!printedLines.has(line)) process.stderr.write(`holdfast: ${printableLines(line)}\n`);
    printedLines.add(line);
  }
}

function isTraffic(value: unknown): value is Traffic {
  return typeof value === "object" && value !== null && "stopWithEvidence" in value;
}

function isAuditable(value: unknown): value is Pick<Cluster, "audit"> {
  return typeof value === "object" && value !== null && "audit" in value;
}

function isReport(value: unknown): value is AuditReport {
  return typeof value === "object" && value !== null && "ok" in value && "findings" in value;
}
