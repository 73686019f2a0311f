import type { Observations, Stall } from "../../timeline/observations.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { RunEvidence } from "./check.ts";
import type { Findings, Tally } from "./findings.ts";
import { faultNear } from "./nearby-fault.ts";
import { generalFix } from "./fix.ts";

/** Reports the stalls that the run has observed. With final arrivals, `findMissing` counts the pending ids. */
export function findStalled(
  evidence: Evidence,
  { observations, arrivals }: RunEvidence,
  findings: Findings,
): void {
  for (const stall of observations.stalls) {
    const tally = tallyOfStall(evidence, observations, stall, findings);
    if (arrivals?.isFinal !== true || stall.downNode !== undefined)
      tally.count = Math.max(tally.count, stall.count);
    tally.addRanges([], stall.lastProgressMs, stall.endMs);
  }
}

/** Returns the finding of a stall. Processes that wait with the same work share one, so that it is counted once. */
export function tallyOfStall(
  evidence: Evidence,
  observations: Observations,
  { pending, topic, group, downNode }: Stall,
  findings: Findings,
): Tally {
  const stalls = observations.stalls.filter(
    (each) =>
      each.pending === pending &&
      each.topic === topic &&
      each.group === group &&
      each.downNode === downNode,
  );
  const lastProgressMs = Math.max(...stalls.map((each) => each.lastProgressMs));
  const clientIds = new Set(stalls.map(({ lastRequest }) => lastRequest?.clientId ?? null));
  const fault =
    faultNear(evidence, lastProgressMs) ??
    evidence.cluster.faults.findLast(({ startMs }) => startMs <= lastProgressMs) ??
    null;
  return findings.tally({
    kind: "stalled",
    severity: "error",
    isEndToEnd: true,
    log: null,
    clientId: clientIds.size === 1 ? ([...clientIds][0] ?? null) : null,
    group,
    explanation: {
      fault,
      cause: { code: "stall", stalls },
      fix: generalFix(downNode === undefined ? "find-wait" : "follow-failover"),
    },
  });
}
