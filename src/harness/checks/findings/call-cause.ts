// The causes that lie in the application's calls to a dependency.
import type { LedgerFault } from "../../timeline/source.ts";
import type { FailedCall } from "../cause.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { type Call, hasFailed, isDelayed, nameOf } from "../calls.ts";
import type { Explanation } from "./findings.ts";
import { generalFix } from "./fix.ts";
import { faultBehindCall, faultNear, isInterruption } from "./nearby-fault.ts";

/** Explains a duplicate of an input whose call has taken effect, although the application saw it fail. */
export function explainRepeatedCall(
  evidence: Evidence,
  input: number,
  sink: { readonly topic: string | null },
): Explanation | undefined {
  const call = evidence.activity
    .callsOf(input)
    .find((each) => hasFailed(each) && ["applied", "unknown"].includes(each.effect));
  if (call === undefined || sink.topic !== null) return undefined;
  const fault = faultBehindCall(evidence, call);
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
    const fault = faultBehindCall(evidence, call) ?? faultThatHeld(evidence, call);
    return { fault, cause: { code: "delayed-call-repeated", ...nameOf(call) }, fix };
  }
  const isBetween = (fault: LedgerFault): boolean =>
    isInterruption(fault) && fault.startMs <= lastMs && call.startMs <= (fault.endMs ?? Infinity);
  const fault = evidence.cluster.faults.find(isBetween) ?? null;
  return { fault, cause: { code: "call-repeated-unexplained", ...nameOf(call) }, fix };
}

/** A scenario that holds the output records only its main fault. */
function faultThatHeld(evidence: Evidence, call: Call): LedgerFault | null {
  return isDelayed(call) ? faultNear(evidence, call.startMs) : null;
}

function summaryOf(call: Call): FailedCall {
  return { ...nameOf(call), error: call.status };
}
