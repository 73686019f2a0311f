import { type AuditLimits, runChecks } from "../checks/audit.ts";
import type { TalliedFinding } from "../checks/findings/findings.ts";
import type { AuditRequest } from "../checks/results/types.ts";
import type { AuditReport, Doubt, Finding, Warning } from "./model/types.ts";
import type { AuditSource } from "../../timeline/source.ts";
import { describeAssumption, KAFKA_PROFILE } from "./findings/assumptions.ts";
import { filterTopics } from "../../timeline/topic-filter.ts";
import { describePaging } from "./findings/delivery.ts";
import { describeDoubt } from "./findings/doubts.ts";
import { describeFinding, describeLikelyLoss } from "./findings/findings.ts";
import { clientBugOf } from "./advice/client-bugs.ts";
import { type Focus, focusOnEnd, focusOnFinding, quotesFor } from "./findings/quotes.ts";
import { describeRisk } from "./findings/risks.ts";
import { withRisks } from "./combine.ts";
import { describeStep } from "./summary/steps.ts";
import { groupFindings } from "./summary/verdict.ts";
import { describeWarning } from "./findings/warnings.ts";
import { traceFindings } from "./trace/traces.ts";

/** Runs the checks on a timeline, and puts their results into words. It blocks the event loop while it reads. */
export async function auditCluster(
  whole: AuditSource,
  request: AuditRequest = {},
  limits: AuditLimits = {},
): Promise<AuditReport> {
  const { topics, otherTopics = [], trafficStartMs } = request;
  const source =
    topics === undefined ? whole : filterTopics(whole, [...topics, ...otherTopics], trafficStartMs);
  const { evidence, arrivals, likelyLosses, ...results } = await runChecks(source, request, limits);
  const originMs = results.timeline.startMs;
  const focuses = new Map<Finding | Doubt, Focus>();
  const describe = (coded: readonly TalliedFinding[]): Finding[] =>
    traceFindings(evidence, coded, arrivals).map(({ finding, id, trace }) => {
      const words = describeFinding(finding, trace, clientBugOf(evidence, finding));
      const described = {
        ...words,
        cause: words.cause + describePaging(finding, arrivals),
        originMs,
      };
      focuses.set(described, focusOnFinding(described, id));
      return described;
    });
  const findings = describe(results.findings);
  const likely = likelyLosses.map((loss) =>
    describeLikelyLoss(loss, groupFindings(describe(loss.findings))[0]?.findings[0]),
  );
  const warnings = results.warnings.map(describeWarning);
  const hasFaults = results.timeline.faults.length > 0;
  const doubts = results.doubts
    .map(describeDoubt)
    .map((doubt) => (hasFaults ? doubt : withRejection(doubt, warnings)));
  const breakdown = doubts.find(({ code }) => code === "run-broke");
  const mainDoubt = breakdown ?? (results.verdict === "inconclusive" ? doubts[0] : undefined);
  const hasWorked = breakdown === undefined && hasFaults;
  if (mainDoubt !== undefined)
    focuses.set(mainDoubt, focusOnEnd(results.timeline.endMs, hasWorked));
  const quotesByOwner = quotesFor(source, arrivals, focuses, originMs);
  const withQuotes = <Owner extends Finding | Doubt>(owner: Owner): Owner => {
    const quotes = quotesByOwner.get(owner) ?? [];
    return quotes.length === 0 ? owner : { ...owner, quotes };
  };
  const remedy = results.coverage ? KAFKA_PROFILE.runFlag : KAFKA_PROFILE.option;
  return withRisks({
    ...results,
    risks: results.risks.map(describeRisk),
    steps: results.steps?.map(describeStep),
    doubts: [...likely, ...doubts.map(withQuotes)],
    findings: findings.map(withQuotes),
    warnings,
    assumptions: results.assumptions.map((each) => describeAssumption(each, remedy)),
  });
}

/** A request that the broker has rejected is the likeliest reason why an application does not work without faults. */
function withRejection(doubt: Doubt, warnings: readonly Warning[]): Doubt {
  if (!warnings.some(({ code }) => code === "unsupported-request")) return doubt;
  return {
    ...doubt,
    remedy: `Start with the request that the broker rejected (see the warning). If that is not the cause: ${doubt.remedy}`,
  };
}
