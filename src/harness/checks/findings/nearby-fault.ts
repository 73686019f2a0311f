import { FAULT_TIME_SLACK_MS } from "../evidence/cluster-history.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { LedgerFault } from "../../timeline/source.ts";

// Inside the application, only time ties a fault to its effect.

/** How long an application may hold a record in memory, or suffer from a fault that has ended. */
const REACH_MS = 10_000;

/** Whether a fault makes the application drop the work that it holds in memory. */
export function isInterruption({ kind }: LedgerFault): boolean {
  return (
    kind.startsWith("application-") ||
    kind === "rebalance" ||
    kind === "expire-member" ||
    kind === "expire-transaction"
  );
}

/** Returns the first interruption of the application soon after `timeMs`. */
export function interruptionAfter({ cluster }: Evidence, timeMs: number): LedgerFault | null {
  const isSoon = ({ startMs }: LedgerFault): boolean =>
    timeMs - FAULT_TIME_SLACK_MS <= startMs && startMs <= timeMs + REACH_MS;
  return cluster.faults.find((fault) => isSoon(fault) && isInterruption(fault)) ?? null;
}

/** Returns the fault that was in force at `timeMs`, or else the closest one within reach. */
export function faultNear({ cluster }: Evidence, timeMs: number): LedgerFault | null {
  let closest: LedgerFault | null = null;
  let minDistanceMs = REACH_MS;
  for (const fault of cluster.faults) {
    const distanceMs = Math.max(0, fault.startMs - timeMs, timeMs - (fault.endMs ?? Infinity));
    if (distanceMs > minDistanceMs) continue;
    closest = fault;
    minDistanceMs = distanceMs;
  }
  return closest;
}
