import type { Evidence } from "../evidence/evidence.ts";
import type { Send } from "../evidence/sends.ts";
import type { LedgerFault } from "../../timeline/source.ts";
import { clientFix, generalFix, groupFix, typicalProducer } from "./fix.ts";
import type { Fix } from "../cause.ts";
import { faultBehindFailure } from "./failure-cause.ts";
import type { Explanation } from "./findings.ts";
import type { StoredSighting } from "./last-seen.ts";
import {
  faultNear,
  handoverAt,
  hasExitedBetween,
  interruptionAfter,
  isInterruption,
  mainFaultOf,
  restartBetween,
} from "./nearby-fault.ts";

// The causes of missing records that no finding at the brokers explains.

const READ_TRACE = generalFix("read-trace");

/**
 * `areIdsVisible` tells whether the ledger would show an id if it had been sent, and `isAmongLast` that no
 * later id has arrived.
 */
export function explainUnsent(
  evidence: Evidence,
  fault: LedgerFault | null,
  {
    areIdsVisible,
    isAmongLast,
  }: { readonly areIdsVisible: boolean; readonly isAmongLast: boolean },
): Explanation {
  if (!areIdsVisible) return { fault, cause: { code: "ids-not-visible" }, fix: READ_TRACE };
  if (fault === null && !isAmongLast)
    return { fault, cause: { code: "unsent-without-fault" }, fix: READ_TRACE };
  const clientId = typicalProducer(evidence);
  if (fault !== null && !isInterruption(fault))
    return { fault, cause: { code: "unsent-during-fault" }, fix: waitingFix(evidence, clientId) };
  return {
    fault,
    cause: { code: fault === null ? "unsent-at-exit" : "unsent-at-interruption" },
    fix: clientFix(evidence, clientId, ["flush-on-exit"], "keep-until-ack"),
  };
}

/** `acceptedMs` has the times of all inputs with the id. */
export function explainReusedId(evidence: Evidence, acceptedMs: readonly number[]): Explanation {
  const [firstMs = 0, lastMs = 0] = [acceptedMs[0], acceptedMs.at(-1)];
  const fault = evidence.cluster.applicationFault(firstMs, lastMs) ?? faultNear(evidence, lastMs);
  return { fault, cause: { code: "id-reused" }, fix: generalFix("durable-ids") };
}

/** The application has reported the failure, so no retry or flush closes the gap between its two writes. */
export function asDualWrite({ fault }: Explanation): Explanation {
  return { fault, cause: { code: "dual-write" }, fix: generalFix("use-outbox") };
}

/** Under acks=0, there is no acknowledgement to wait for. */
function waitingFix(evidence: Evidence, clientId: string | null): Fix {
  const lacksAcks = evidence.producers.ofClient(clientId).some(({ acks }) => acks.has(0));
  return clientFix(evidence, clientId, lacksAcks ? ["acks-all"] : [], "wait-for-ack");
}

export function explainRejected(evidence: Evidence, send: Send): Explanation {
  return {
    fault: mainFaultOf(evidence, faultBehindFailure(evidence, send)),
    cause: { code: "rejected-after-acceptance", error: send.error },
    fix: waitingFix(evidence, send.clientId),
  };
}

export function explainUnreadable(evidence: Evidence, send: Send): Explanation {
  const fault = faultNear(evidence, send.resultMs);
  if (send.transactionalId === null)
    return { fault, cause: { code: "log-not-found" }, fix: READ_TRACE };
  const fix = generalFix("wait-for-transaction");
  return { fault, cause: { code: "transaction-not-repeated" }, fix };
}

/** Begins a fix with the flush that a handover lacked. A framework makes that commit itself. */
function withFlush(fix: Fix, handover: "shutdown" | "revocation" | null): Fix {
  if (handover === null || fix.framework !== undefined) return fix;
  return { ...fix, changes: [`flush-at-${handover}`, ...fix.changes] };
}

export function explainUnconsumed(
  evidence: Evidence,
  { lastSeen, commit, nextCommit, log, offset, group }: StoredSighting,
  acceptedMs: number,
): Explanation {
  const fault = faultNear(evidence, acceptedMs);
  if (lastSeen === "stored") {
    const jumper = evidence.consumers.clientThatJumpedPast(log, offset);
    if (jumper !== undefined) {
      const fix = clientFix(evidence, jumper, ["earliest"]);
      return { fault, cause: { code: "started-at-end" }, fix };
    }
    const fix = generalFix("check-assignment");
    return { fault, cause: { code: "never-fetched", isCommitted: commit !== undefined }, fix };
  }
  if (commit === undefined)
    return { fault, cause: { code: "fetched-without-result" }, fix: READ_TRACE };
  // A process that has exited before its next commit may still have been working on the record, rather than skipping it.
  const hasExited = hasExitedBetween(evidence, commit.timeMs, nextCommit?.timeMs ?? Infinity);
  const restart = hasExited ? null : restartBetween(evidence, acceptedMs, commit.timeMs);
  if (restart !== null)
    return {
      fault: restart,
      cause: { code: "dropped-after-restart" },
      fix: generalFix("mark-after-ack"),
    };
  const fix = groupFix(evidence, log, group);
  const interruption = interruptionAfter(evidence, commit.timeMs);
  if (interruption !== null)
    return {
      fault: interruption,
      cause: { code: "committed-before-interruption" },
      fix: withFlush(fix, handoverAt(evidence, commit.timeMs, interruption)),
    };
  return {
    fault,
    cause: { code: "committed-without-result" },
    fix: fault === null && !hasExited ? READ_TRACE : fix,
  };
}
