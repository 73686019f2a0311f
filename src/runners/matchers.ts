import type { AuditOptions } from "../harness/checks/types.ts";
import type { AuditReport } from "../harness/report/types.ts";
import { describeAssumptions, KAFKA_PROFILE } from "../harness/report/assumptions.ts";
import { formatSummary } from "../harness/report/summary.ts";
import { printableLines } from "../harness/report/text.ts";

/** The matchers that `holdfast-kafka/matchers` adds to an assertion. */
export interface HoldfastMatchers {
  /**
   * Asserts that the verdict of an audit is `passed`. For a cluster, it
   * runs `cluster.audit(options)` and must be awaited. For a report, it takes no options and asserts at once.
   * The failure message is the audit's summary.
   * A pass prints what it has assumed, and warns of acks=0 or 1, of a `flush.ms` without effect, and of
   * records that kafkajs may have dropped at a leader change. A test file prints each line once.
   *
   * With `.not`, it asserts that the verdict is `failed`. An `inconclusive` audit satisfies neither.
   * A test in which writes fail must state their number in `failedWrites`.
   */
  toHaveNoDataLoss(options?: AuditOptions): Promise<void> | undefined;
}

/* oxlint-disable typescript/no-namespace, typescript/no-empty-object-type -- The runners define these extension points. */
declare module "vitest" {
  // Vitest 4 and 5 give this interface different type parameters. A declaration without any merges with both.
  interface Matchers extends HoldfastMatchers {}
}

declare global {
  // The extension point of @types/jest.
  namespace jest {
    interface Matchers<R, T> extends HoldfastMatchers {}
  }
}

// @ts-expect-error: `expect` comes with @jest/globals. In a declaration file, its absence is no error.
declare module "expect" {
  interface Matchers<R, T> extends HoldfastMatchers {}
}
/* oxlint-enable typescript/no-namespace, typescript/no-empty-object-type */

interface MatcherResult {
  readonly pass: boolean;
  readonly message: () => string;
}

interface Auditable {
  audit(options?: AuditOptions): Promise<AuditReport>;
}

/** The lines that have been printed. Vitest and Jest load this module again for each test file. */
const printedLines = new Set<string>();

/** The matcher for Vitest and Jest. Register it with `expect.extend({ toHaveNoDataLoss })`. */
export function toHaveNoDataLoss(
  this: { readonly isNot?: boolean | undefined },
  received: unknown,
  options?: AuditOptions,
): MatcherResult | Promise<MatcherResult> {
  const isNegated = this.isNot === true;
  if (isAuditable(received)) {
    return received.audit(options).then((report) => resultOf(report, isNegated));
  }
  if (!isReport(received)) {
    throw new TypeError(
      "toHaveNoDataLoss() expects a cluster, or the awaited result of cluster.audit().",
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
  if (!isNegated && report.ok) printOnce(caveatsOf(report));
  if (!isNegated) return { pass: report.ok, message: () => formatSummary(report) };
  return {
    pass: report.verdict !== "failed",
    message: () => `Expected the audit to find an error.\n\n${formatSummary(report)}`,
  };
}

/** Returns the assumptions and warnings that limit what a pass shows. */
function caveatsOf({ assumptions, warnings }: AuditReport): string[] {
  const assumed = describeAssumptions(assumptions, KAFKA_PROFILE.option);
  // The kafka profile assumes nothing, so only a warning says what acks=0 or 1 can lose.
  const warned = warnings.filter(
    ({ code }) =>
      code === "flush-ms-ignored" || (code === "acks-below-all" && assumed.length === 0),
  );
  const clientBugs = warnings.filter(({ code }) => code === "kafkajs-skips-partition");
  return [
    ...assumed,
    ...warned.map(({ message }) => message),
    ...clientBugs.map(
      ({ message, fix }) => `Warning: ${message}${fix ? `\n  Fix: ${fix.text}` : ""}`,
    ),
  ];
}

/** A runner shows no message of a matcher that passes. Jest would add a stack trace to the output of `console`. */
function printOnce(lines: readonly string[]): void {
  for (const line of lines) {
    if (!printedLines.has(line)) process.stderr.write(`holdfast: ${printableLines(line)}\n`);
    printedLines.add(line);
  }
}

function isAuditable(value: unknown): value is Auditable {
  return typeof value === "object" && value !== null && "audit" in value;
}

function isReport(value: unknown): value is AuditReport {
  return typeof value === "object" && value !== null && "ok" in value && "findings" in value;
}
