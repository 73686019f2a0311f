import { actionNamed } from "../../../intercept/faults/actions.ts";
import { ERRORS } from "../../../protocol/errors/table.ts";
import type { RecordedFault } from "../../../timeline/source.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { hasRejected, lowLimitsOf } from "../evidence/low-limits.ts";
import { wasRejected } from "../evidence/rejections.ts";
import type { Send } from "../evidence/sends.ts";
import type { Explanation } from "./findings.ts";
import { clientFix } from "./fix.ts";

/** Returns the fault that made a send fail, or that may have kept its response from the client. */
export function faultBehindFailure(
  { cluster, producers }: Evidence,
  send: Send,
): RecordedFault | null {
  const injected = cluster.requestFault(send.faultId);
  if (injected !== undefined) return injected;
  const onConnection = cluster.requestFault(producers.lastFaultIdOn(send.connectionId));
  if (
    send.error === null &&
    onConnection &&
    actionNamed(onConnection.kind)?.closesConnection === true
  )
    return onConnection;
  if (send.error?.endsWith("AUTHORIZATION_FAILED") === true) {
    return cluster.lastFault(["revoke-acl", "deny-acl"], -Infinity, send.resultMs);
  }
  if (send.error === "INVALID_PRODUCER_EPOCH")
    return cluster.lastFault(["expire-transaction"], -Infinity, send.resultMs);
  return isRetriable(send) ? cluster.faultBehind(send.nodeId, send.resultMs) : null;
}

/** Explains a send that got MESSAGE_TOO_LARGE because a fault had lowered `max.message.bytes`. Returns null for any other send. */
export function explainTooLarge(evidence: Evidence, send: Send): Explanation | null {
  if (send.error !== "MESSAGE_TOO_LARGE") return null;
  const { fault } =
    lowLimitsOf(evidence.cluster.faults).find((limit) => hasRejected(limit, send)) ?? {};
  if (fault === undefined) return null;
  return {
    fault,
    cause: { code: "dropped-too-large" },
    fix: clientFix(evidence, send.clientId, ["check-results"]),
  };
}

/** Whether a producer is expected to retry after the way in which a send ended. */
export function isRetriable({ error }: Send): boolean {
  return error === null || ERRORS[error][1];
}

/**
 * Whether a record's absence from the final logs proves that these sends did not store it. In a log with retention or
 * compaction, that holds only for a send that was rejected before the append.
 */
export function wasNeverStored({ logs, cluster }: Evidence, sends: readonly Send[]): boolean {
  return sends.every((send) => {
    const log = logs.of(send);
    if (log === undefined || send.outcome === "pending") return false;
    return log.isWhole() || wasRejected(cluster, send);
  });
}
