import { isDependencyFault } from "../../../faults/model/plan.ts";
import { type Call, isDelayed } from "../processes/calls.ts";
import type { Exit } from "../evidence/activity.ts";
import type { LogIndex } from "../evidence/log-index.ts";
import { isOnApplication } from "../evidence/cluster-history.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { RecordedFault } from "../../../timeline/source.ts";
import { TIMES } from "../common/times.ts";

// The run cannot see inside the application, so this file attributes an effect to a fault by their times.

/** The max time from the end of a preparing fault, such as a dropped request, to the scenario's main fault, such as a kill. */
const PREPARATION_MS = 1000;

/** The kinds of fault that concern a single partition or topic. */
const LOCAL_FAULTS: ReadonlySet<string> = new Set([
  "reassign",
  "move-leader",
  "elect-unclean",
  "configure-topic",
]);

/** Whether a fault can interrupt work in flight: it stops or freezes a process, causes a rebalance, or expires a transaction. */
export function isInterruption(fault: RecordedFault): boolean {
  const { kind } = fault;
  return (
    isOnApplication(fault) ||
    kind === "rebalance" ||
    kind === "expire-member" ||
    kind === "expire-transaction"
  );
}

/**
 * Returns the faults that were in force between two times. If `log` is given, one of `LOCAL_FAULTS` counts only if that
 * partition's state, such as its leader or ISR, changed in that period.
 */
export function faultsTouching(
  { cluster }: Evidence,
  log: LogIndex | undefined,
  fromMs: number,
  toMs: number,
): RecordedFault[] {
  const hasChanged =
    log === undefined ||
    cluster.statesOf(log).some(({ timeMs }) => fromMs <= timeMs && timeMs <= toMs);
  return cluster.faults.filter(
    ({ kind, startMs, endMs }) =>
      startMs <= toMs && fromMs <= (endMs ?? Infinity) && (hasChanged || !LOCAL_FAULTS.has(kind)),
  );
}

/** Returns the kill or the shutdown that has ended a process. */
export function faultBehindExit({ cluster }: Evidence, { timeMs }: Exit): RecordedFault | null {
  return (
    cluster.faults.findLast((fault) => isOnApplication(fault) && overlaps(fault, timeMs, timeMs)) ??
    null
  );
}

/** Returns the fault that hit a call. If a step held the call only to time a kill or restart, it returns that kill or restart. */
export function faultBehindCall({ cluster }: Evidence, call: Call): RecordedFault | null {
  if (call.fault === null) return null;
  const fits = (fault: RecordedFault): boolean =>
    isDependencyFault(fault) && !(isDelayed(call) && fault.kind === "dependency-error");
  const isAwaited = (fault: RecordedFault): boolean =>
    call.fault === "stall" && isOnApplication(fault) && fault.startMs < call.timeMs;
  const faults = cluster.faults.filter((fault) => overlaps(fault, call.startMs, call.timeMs));
  // A fault is recorded after the first call that it fails, and a busy machine may take any time for that.
  const next = cluster.faults.find(({ startMs }) => startMs > call.timeMs);
  const candidates = next === undefined || isDelayed(call) ? faults : [...faults, next];
  return candidates.find(fits) ?? faults.findLast(isAwaited) ?? null;
}

/** Whether a fault was active between two times. It allows for a fault being recorded just after its first effect. */
function overlaps({ startMs, endMs }: RecordedFault, fromMs: number, toMs: number): boolean {
  return startMs <= toMs + TIMES.recordingLagMs && fromMs <= (endMs ?? Infinity);
}

/** Finds the fault closest to `timeMs`, at most `TIMES.faultReachMs` away, and returns the main fault of its scenario. */
export function faultNear(evidence: Evidence, timeMs: number): RecordedFault | null {
  let closest: RecordedFault | null = null;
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
 * Returns the main fault of the scenario to which `fault` belongs, or else `fault` itself. A helper fault may precede the
 * main one, as when a scenario discards a write and then kills the application. It may also lie within the main one, as
 * when the scenario discards the writes of the process that it has killed.
 */
export function mainFaultOf(
  { cluster }: Evidence,
  fault: RecordedFault | null,
): RecordedFault | null {
  if (fault === null || fault.scenario === null) return fault;
  const { scenario, startMs, endMs } = fault;
  // On a busy machine, a kill may come later than `PREPARATION_MS`, so also accept it if it is the very next fault.
  const next = cluster.faults.find((each) => each.startMs > startMs);
  const isNextOnApplication = (later: RecordedFault): boolean =>
    later === next && isOnApplication(later) && !isOnApplication(fault);
  const isPrepared = (later: RecordedFault): boolean =>
    later.scenario === scenario &&
    later.kind !== fault.kind &&
    (isOnApplication(later) || !isOnApplication(fault)) &&
    startMs < later.startMs &&
    (later.startMs <= (endMs ?? Infinity) + PREPARATION_MS || isNextOnApplication(later));
  const isCompleted = (outer: RecordedFault): boolean =>
    outer.scenario === scenario &&
    isOnApplication(outer) &&
    outer.startMs <= startMs &&
    startMs <= (outer.endMs ?? Infinity);
  return cluster.faults.findLast(isPrepared) ?? cluster.faults.findLast(isCompleted) ?? fault;
}
