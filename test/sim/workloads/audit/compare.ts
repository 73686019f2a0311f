import { FINDING_KINDS, type FindingKind } from "../../../../src/audit/checks/results/types.ts";
import type { AuditReport, Finding } from "../../../../src/audit/report/model/types.ts";
import type { CheckResult } from "../../../../src/sim/runtime/check-result.ts";
import { type Expectation, recordName } from "./expectations.ts";
import { PAYMENTS } from "./plan.ts";
import type { TrialTruth } from "./trial.ts";

/** The kinds of finding whose records the final log lacks, so that only their keys identify them. */
const BY_KEY: ReadonlySet<FindingKind> = new Set(["lost", "abandoned"]);
const OF_CONSUMERS: ReadonlySet<FindingKind> = new Set([
  "read-then-lost",
  "skipped",
  "aborted-read",
]);

/**
 * Checks the findings of an audit record by record. Returns, for each kind, the number of records that
 * the audit had to report and did, and under "optional KIND" those that it reported without having to.
 */
export function compareFindings(
  result: CheckResult,
  findings: readonly Finding[],
  expectations: readonly Expectation[],
): Record<string, number> {
  const reported = new Set<string>();
  const counts = new Map<string, number>(FINDING_KINDS.map((kind) => [kind, 0]));
  const namesOf = ({ kinds, record }: Expectation) => kinds.map((kind) => `${kind}: ${record}`);
  const allowed = new Set(expectations.flatMap(namesOf));
  const required = expectations.filter(({ isRequired }) => isRequired);
  const requiredNames = new Set(required.flatMap(namesOf));
  for (const finding of findings) {
    const records = recordsOf(finding);
    // A consumer can have received several lost records at one offset.
    result.check(
      "audit-no-false-finding",
      records.length === finding.count || finding.kind === "read-then-lost",
      () => `The audit lists ${records.length} records for: ${finding.message}`,
    );
    for (const name of records.map((record) => `${finding.kind}: ${record}`)) {
      result.check(
        "audit-no-false-finding",
        allowed.has(name),
        () => `The audit wrongly reports ${name}. ${finding.cause}`,
      );
      const counted = requiredNames.has(name) ? finding.kind : `optional ${finding.kind}`;
      if (!reported.has(name)) counts.set(counted, (counts.get(counted) ?? 0) + 1);
      reported.add(name);
    }
  }
  for (const expectation of required) {
    result.check(
      "audit-no-miss",
      namesOf(expectation).some((name) => reported.has(name)),
      () => `The audit does not report ${expectation.kinds.join(" or ")}: ${expectation.record}`,
    );
  }
  return Object.fromEntries(counts);
}

/**
 * Checks the verdict of a trial, and its findings id by id. An absent id is pending if the application has stalled, and
 * otherwise missing. Returns the number of ids of each kind.
 */
export function compareTrial(
  result: CheckResult,
  { verdict, findings, doubts }: AuditReport,
  { absentIds, hasStalled }: TrialTruth,
): Record<string, number> {
  const kind = hasStalled ? "stalled" : "missing";
  const expected = absentIds.map((id) => `${kind}: ${id}`);
  // No pause is long enough for a warning.
  const errors = findings.filter((each) => each.severity === "error" || each.kind === "stalled");
  // A finding without ids is named by its message, which is never expected.
  const reported = errors.flatMap((each) =>
    (each.sampleIds?.length === each.count ? each.sampleIds : [each.message]).map(
      (id) => `${each.kind}: ${id}`,
    ),
  );
  for (const [index, name] of reported.entries()) {
    const isRight = expected.includes(name) && reported.indexOf(name) === index;
    result.check("audit-no-false-finding", isRight, () => `The trial wrongly reports ${name}`);
  }
  for (const name of expected)
    result.check(
      "audit-no-miss",
      reported.includes(name),
      () => `The trial does not report ${name}`,
    );
  result.check(
    hasStalled || absentIds.length > 0 ? "audit-no-miss" : "audit-no-false-finding",
    verdict === (hasStalled || absentIds.length > 0 ? "failed" : "passed"),
    () => `The trial is ${verdict}. ${doubts[0]?.reason ?? ""}`,
  );
  return { [kind]: absentIds.length };
}

function recordsOf(finding: Finding): string[] {
  const { kind, topic, partition, group, clientId, offsets, sampleKeys } = finding;
  const ids = BY_KEY.has(kind)
    ? sampleKeys
    : offsets.flatMap(({ first, last }) =>
        Array.from({ length: last - first + 1 }, (_, index) => first + index),
      );
  const isOfTransaction = topic === PAYMENTS.name && !OF_CONSUMERS.has(kind);
  const client = isOfTransaction ? "" : (group ?? clientId ?? "");
  return ids.map((id) => recordName(`${topic}-${partition}`, client, id));
}
