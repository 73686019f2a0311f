// The causes that lie in the application's calls to a dependency.
import { isDependencyFault } from "../../faults/plan.ts";
import type { LedgerFault } from "../../timeline/source.ts";
import type { CallName, FailedCall } from "../cause.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { type Call, isDelayed } from "../calls.ts";
import { TIMES } from "../times.ts";
import type { Explanation } from "./findings.ts";
import { clientFix, generalFix } from "./fix.ts";
import type { StoredSighting } from "./last-seen.ts";
import { faultNear, isInterruption } from "./nearby-fault.ts";

/**
 * Explains a missing input if a dependency has failed while the application had it. `consumer` has committed past it,
 * and is null for an input that no broker has seen.
 */
export function explainFailedCall(
  evidence: Evidence,
  input: number,
  acceptedMs: number,
  consumer: Pick<StoredSighting, "clientId" | "commit"> | null,
): Explanation | undefined {
  const isCommitted = consumer !== null;
  const fix = clientFix(evidence, consumer?.clientId ?? null, ["retry-or-stop"]);
  const call = evidence.failedCalls.abandoned(input);
  if (call !== undefined && !mayHaveEndedWithProcess(evidence, call, consumer?.commit?.timeMs)) {
    const cause = { code: "call-abandoned", ...summaryOf(call), isCommitted } as const;
    return { fault: faultBehind(evidence, call) ?? faultThatHeld(evidence, call), cause, fix };
  }
  const fault = faultNear(evidence, call?.startMs ?? acceptedMs);
  const cause = { code: "dropped-while-dependency-failed", isCommitted } as const;
  return (
    explainMissingSchema(evidence, acceptedMs, consumer) ??
    (lastsUntil(fault, acceptedMs - TIMES.recordingLagMs) ? { fault, cause, fix } : undefined)
  );
}

/** A call to the schema registry carries no id, so only time ties it to the inputs that the application had then. */
function explainMissingSchema(
  evidence: Evidence,
  acceptedMs: number,
  consumer: Pick<StoredSighting, "clientId" | "commit"> | null,
): Explanation | undefined {
  const endMs = consumer?.commit?.timeMs ?? acceptedMs + TIMES.faultReachMs;
  const call = evidence.failedCalls.toSchemaRegistry(acceptedMs, endMs);
  if (call === undefined) return undefined;
  const isCommitted = consumer !== null;
  const change = isCommitted ? "retry-schema-lookup" : "retry-or-stop";
  return {
    fault: faultBehind(evidence, call),
    cause: { code: "dropped-without-schema", error: call.status, isCommitted },
    fix: clientFix(evidence, consumer?.clientId ?? null, [change]),
  };
}

/** Explains a duplicate of an input whose call has taken effect, although the application saw it fail. */
export function explainRepeatedCall(
  evidence: Evidence,
  input: number,
  sink: { readonly topic: string | null },
): Explanation | undefined {
  const call = evidence.failedCalls.effective(input);
  if (call === undefined || sink.topic !== null) return undefined;
  const fault = faultBehind(evidence, call);
  // Without a fault, the process itself may have ended during the call.
  if (fault === null && call.status === null) return undefined;
  const cause = { code: "call-repeated", ...summaryOf(call) } as const;
  return { fault, cause, fix: generalFix("idempotent-call") };
}

/**
 * Explains a duplicate of an input that was not delivered again, and whose calls have taken effect more often than
 * usual. The relay cannot see a timeout after which the client stays connected, so none of them need have failed.
 */
export function explainExtraCall(
  evidence: Evidence,
  input: number,
  sink: { readonly topic: string | null },
): Explanation | undefined {
  const series = sink.topic === null ? evidence.repeatedCalls.of(input) : undefined;
  if (series === undefined) return undefined;
  const { call, lastMs } = series;
  const fix = generalFix("idempotent-call");
  if (isDelayed(call)) {
    const fault = faultBehind(evidence, call) ?? faultThatHeld(evidence, call);
    return { fault, cause: { code: "delayed-call-repeated", ...nameOf(call) }, fix };
  }
  const isBetween = (fault: LedgerFault): boolean =>
    isInterruption(fault) && fault.startMs <= lastMs && call.startMs <= (fault.endMs ?? Infinity);
  const fault = evidence.cluster.faults.find(isBetween) ?? null;
  return { fault, cause: { code: "call-repeated-unexplained", ...nameOf(call) }, fix };
}

/**
 * Whether a failed call has only waited, and nothing shows that its process went on afterwards. A disconnect shows that
 * unless the process was exiting, by a fault or by itself. Then only a commit between the disconnect and the exit shows
 * it, and nothing does for a kill.
 */
function mayHaveEndedWithProcess(evidence: Evidence, call: Call, commitMs = -Infinity): boolean {
  const { status, abandonedMs } = call;
  if (status !== null || (call.fault !== null && !isDelayed(call))) return false;
  if (abandonedMs === undefined) return true;
  const hasCommittedBy = (endMs: number): boolean => abandonedMs <= commitMs && commitMs <= endMs;
  const isAtExit = (exitMs: number): boolean =>
    Math.abs(exitMs - abandonedMs) <= TIMES.recordingLagMs && !hasCommittedBy(exitMs);
  if (evidence.failedCalls.exits.some(({ timeMs }) => isAtExit(timeMs))) return true;
  return evidence.cluster.faults.some(({ kind, startMs, endMs }) => {
    const lastMs = endMs ?? Infinity;
    if (abandonedMs < startMs - TIMES.recordingLagMs || abandonedMs > lastMs) return false;
    return (
      kind === "application-crash" || (kind === "application-restart" && !hasCommittedBy(lastMs))
    );
  });
}

/** A scenario that holds the output records only its main fault. */
function faultThatHeld(evidence: Evidence, call: Call): LedgerFault | null {
  return isDelayed(call) ? faultNear(evidence, call.startMs) : null;
}

/** A fault on a dependency is recorded just after its first hit. */
function faultBehind({ cluster }: Evidence, call: Call): LedgerFault | null {
  const isInForce = (fault: LedgerFault): boolean =>
    fault.startMs <= call.timeMs + TIMES.recordingLagMs && lastsUntil(fault, call.startMs);
  return call.fault === null ? null : (cluster.faults.find(isInForce) ?? null);
}

/** Whether this is a fault on a dependency that has not ended before `timeMs`. */
function lastsUntil(fault: LedgerFault | null, timeMs: number): boolean {
  return fault !== null && isDependencyFault(fault) && timeMs <= (fault.endMs ?? Infinity);
}

function nameOf({ endpoint, protocol, operation }: Call): CallName {
  return { endpoint, operation: protocol === "tcp" ? null : operation };
}

function summaryOf(call: Call): FailedCall {
  return { ...nameOf(call), error: call.status };
}
