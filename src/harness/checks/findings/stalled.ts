import type { Stall } from "../liveness/types.ts";
import type { LedgerFault } from "../../timeline/source.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { RunEvidence } from "./check.ts";
import type { Findings, Tally } from "./findings.ts";
import { faultNear } from "./nearby-fault.ts";
import { generalFix } from "./fix.ts";

/** Reports the stalls that the liveness check has found. With final arrivals, `findMissing` counts the pending ids. */
export function findStalled(
  evidence: Evidence,
  { stalls, arrivals }: RunEvidence,
  findings: Findings,
): void {
  for (const stall of stalls) {
    const tally = tallyOfStall(evidence, stalls, stall, findings);
    // Work that has waited for a node is no longer pending once the node is back.
    const isCounted =
      arrivals?.isFinal === true && stall.resumedAt === undefined && tally.count > 0;
    if (!isCounted && stall.downNode === undefined)
      tally.count = Math.max(tally.count, stall.count);
    tally.addRanges([], stall.lastProgressMs, stall.endMs);
  }
}

/** Returns the finding of a stall. Processes that wait with the same work share one, so that it is counted once. */
export function tallyOfStall(
  evidence: Evidence,
  all: readonly Stall[],
  { pending, topic, group, downNode, endMs }: Stall,
  findings: Findings,
): Tally {
  const stalls = all.filter(
    (each) =>
      each.pending === pending &&
      each.topic === topic &&
      each.group === group &&
      each.endMs === endMs,
  );
  const lastProgressMs = Math.max(...stalls.map((each) => each.lastProgressMs));
  const clientIds = new Set(stalls.map(({ lastRequest }) => lastRequest?.clientId ?? null));
  const fault = faultBefore(evidence, lastProgressMs, endMs);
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

/** The run goes on after a stall, so a nearby fault may have begun only after its end. */
function faultBefore(evidence: Evidence, timeMs: number, endMs: number): LedgerFault | null {
  const near = faultNear(evidence, timeMs);
  if (near !== null && near.startMs < endMs) return near;
  return evidence.cluster.faults.findLast(({ startMs }) => startMs <= timeMs) ?? null;
}
