import { isOnApplication } from "../evidence/cluster-history.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { LedgerFault } from "../../timeline/source.ts";
import { TIMES } from "../times.ts";

// Inside the application, only time ties a fault to its effect.

/** A fault on a single request has no duration. The fault that it prepares follows within this time. */
const PREPARATION_MS = 1000;

/** Whether a fault makes the application drop the work that it holds in memory. */
export function isInterruption(fault: LedgerFault): boolean {
  const { kind } = fault;
  return (
    isOnApplication(fault) ||
    kind === "rebalance" ||
    kind === "expire-member" ||
    kind === "expire-transaction"
  );
}

/** Returns the first interruption of the application soon after `timeMs`, or the shutdown that was in progress. */
export function interruptionAfter({ cluster }: Evidence, timeMs: number): LedgerFault | null {
  const isSoon = ({ kind, startMs, endMs }: LedgerFault): boolean =>
    timeMs - TIMES.recordingLagMs <=
      (kind === "application-restart" ? (endMs ?? Infinity) : startMs) &&
    startMs <= timeMs + TIMES.faultReachMs;
  return cluster.faults.find((fault) => isSoon(fault) && isInterruption(fault)) ?? null;
}

/** Tells why the application was giving up its partitions at `timeMs`, if the scenario of `interruption` made it. */
export function handoverAt(
  { cluster }: Evidence,
  timeMs: number,
  interruption: LedgerFault,
): "shutdown" | "revocation" | null {
  const last = cluster.faults.findLast((fault) => fault.startMs <= timeMs && isInterruption(fault));
  if (last?.scenario !== interruption.scenario) return null;
  if (last.kind === "application-restart") return last === interruption ? "shutdown" : null;
  return last.kind === "rebalance" && timeMs <= last.startMs + TIMES.faultReachMs
    ? "revocation"
    : null;
}

/** Returns the first kill or shutdown of the application that began after `fromMs`, and was over by `toMs`. */
export function restartBetween(
  { cluster }: Evidence,
  fromMs: number,
  toMs: number,
): LedgerFault | null {
  const isBetween = ({ kind, startMs, endMs }: LedgerFault): boolean =>
    (kind === "application-crash" || kind === "application-restart") &&
    fromMs < startMs &&
    (endMs ?? Infinity) <= toMs;
  return cluster.faults.find(isBetween) ?? null;
}

/** Whether a process of the application has exited by itself between these times. */
export function hasExitedBetween({ failedCalls }: Evidence, fromMs: number, toMs: number): boolean {
  return failedCalls.exits.some(
    ({ ownCode, timeMs }) => ownCode !== undefined && fromMs < timeMs && timeMs < toMs,
  );
}

/** Returns the main fault of the scenario that was playing at `timeMs`, or else of the closest one within reach. */
export function faultNear(evidence: Evidence, timeMs: number): LedgerFault | null {
  let closest: LedgerFault | null = null;
  let minDistanceMs: number = TIMES.faultReachMs;
  for (const fault of evidence.cluster.faults) {
    const distanceMs = Math.max(0, fault.startMs - timeMs, timeMs - (fault.endMs ?? Infinity));
    if (distanceMs > minDistanceMs) continue;
    closest = fault;
    minDistanceMs = distanceMs;
  }
  return mainFaultOf(evidence, closest);
}

/**
 * Returns the fault that another one has prepared or completed, or else that one. A scenario prepares a fault by
 * another that lasts until it begins, as when it discards a write and then kills the application. It completes a
 * fault on the application by one within it, as when it discards the writes of a process that has exited.
 */
export function mainFaultOf({ cluster }: Evidence, fault: LedgerFault | null): LedgerFault | null {
  if (fault === null || fault.scenario === null) return fault;
  const { scenario, startMs, endMs } = fault;
  // A busy machine can delay a kill for any time, but no other fault comes in between.
  const next = cluster.faults.find((each) => each.startMs > startMs);
  const isNextOnApplication = (later: LedgerFault): boolean =>
    later === next && isOnApplication(later) && !isOnApplication(fault);
  const isPrepared = (later: LedgerFault): boolean =>
    later.scenario === scenario &&
    later.kind !== fault.kind &&
    (isOnApplication(later) || !isOnApplication(fault)) &&
    startMs < later.startMs &&
    (later.startMs <= (endMs ?? Infinity) + PREPARATION_MS || isNextOnApplication(later));
  const isCompleted = (outer: LedgerFault): boolean =>
    outer.scenario === scenario &&
    isOnApplication(outer) &&
    outer.startMs <= startMs &&
    startMs <= (outer.endMs ?? Infinity);
  return cluster.faults.findLast(isPrepared) ?? cluster.faults.findLast(isCompleted) ?? fault;
}
