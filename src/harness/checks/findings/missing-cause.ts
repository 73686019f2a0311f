import type { Advice } from "../types.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { Send } from "../evidence/sends.ts";
import type { LedgerFault } from "../../timeline/source.ts";
import { advise, adviseGroup, typicalProducer } from "./advice.ts";
import { describeFailure, faultBehindFailure } from "./failure-cause.ts";
import type { Explanation } from "./findings.ts";
import type { StoredSighting } from "./last-seen.ts";
import { faultNear, interruptionAfter, isInterruption } from "./nearby-fault.ts";
import { changeCode } from "./text.ts";

// The causes of missing records that no finding at the brokers explains.

const WAIT_FOR_ACK =
  "Accept an input, or commit its offset, only after the broker has acknowledged its record. Check the " +
  "result of every send, and retry a failed one or report it to the caller.";
const KEEP_UNTIL_ACK =
  "To survive a crash too, accept an input only after the broker has acknowledged its record, or keep it on disk until then.";
const READ_TRACE = changeCode(
  "Follow the trace in the application's output. If the application drops these records on purpose, " +
    "supply input that it keeps (--value), or name the place where they go (--expect).",
);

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
  if (!areIdsVisible) {
    const cause =
      "The cause is not known: the ledger is incomplete, or the records do not contain the ids as text.";
    return { fault, cause, fix: READ_TRACE };
  }
  if (fault === null && !isAmongLast) {
    const cause =
      "The application accepted these records and never sent them. No fault was near, so the cause is not known.";
    return { fault, cause, fix: READ_TRACE };
  }
  if (fault === null || isInterruption(fault)) {
    const cause =
      fault === null
        ? "These were the last records that the application accepted, and it exited without sending them."
        : "The application accepted these records, and was interrupted before it had sent them.";
    return {
      fault,
      cause,
      fix: advise(evidence, typicalProducer(evidence), ["flush-on-exit"], [], KEEP_UNTIL_ACK),
    };
  }
  const cause =
    "The application accepted these records around the time of the fault, and no broker received them. " +
    "The application or its client discarded them, for example after a failed connection, a timeout or a full queue.";
  return { fault, cause, fix: adviseWaiting(evidence, typicalProducer(evidence)) };
}

/** Under acks=0, there is no acknowledgement to wait for. */
function adviseWaiting(evidence: Evidence, clientId: string | null): Advice {
  const lacksAcks = evidence.producers.ofClient(clientId).some(({ acks }) => acks.has(0));
  return advise(evidence, clientId, lacksAcks ? ["acks-all"] : [], [], WAIT_FOR_ACK);
}

export function explainRejected(evidence: Evidence, send: Send): Explanation {
  return {
    fault: faultBehindFailure(evidence, send),
    cause: `The last request with these records ${describeFailure(send)}. The application had accepted them, and did not send them again.`,
    fix: adviseWaiting(evidence, send.clientId),
  };
}

export function explainUnreadable(evidence: Evidence, send: Send): Explanation {
  if (send.transactionalId === null) {
    const cause =
      "The broker acknowledged these records, but the audit found no log with them. The cause is not known.";
    return { fault: faultNear(evidence, send.resultMs), cause, fix: READ_TRACE };
  }
  return {
    fault: faultNear(evidence, send.resultMs),
    cause:
      "These records were written in a transaction that did not commit, and the application did not write them again.",
    fix: changeCode(
      "Accept an input only after its transaction has committed. After an abort, send the records again, " +
        "or seek the consumer back to its committed offsets.",
    ),
  };
}

export function explainUnconsumed(
  evidence: Evidence,
  { lastSeen, commit, log, offset, group }: StoredSighting,
  acceptedMs: number,
): Explanation {
  const fault = faultNear(evidence, acceptedMs);
  if (lastSeen === "stored") {
    const jumper = evidence.consumers.clientThatJumpedPast(log, offset);
    if (jumper !== undefined) {
      const cause =
        "No consumer fetched these records. A consumer without a committed offset started behind them, at the end of the log.";
      return { fault, cause, fix: advise(evidence, jumper, ["earliest"]) };
    }
    const cause =
      commit === undefined
        ? "No consumer fetched these records, and no group has committed past them."
        : "The group committed past these records without fetching them.";
    const fix = changeCode(
      "Check that a consumer is assigned this partition after every rebalance, and that it starts at the committed offset, or else at the earliest.",
    );
    return { fault, cause, fix };
  }
  if (commit === undefined) {
    const cause =
      "A consumer fetched these records, but no result reached a broker or a sink, and no group has committed past them. The cause is not known.";
    return { fault, cause, fix: READ_TRACE };
  }
  const fix = adviseGroup(evidence, log, group);
  const interruption = interruptionAfter(evidence, commit.timeMs);
  if (interruption !== null) {
    const cause =
      "The group committed past these records before their results were in a sink, and the application was then interrupted. The group resumed after them.";
    return { fault: interruption, cause, fix };
  }
  const cause =
    "The group committed past these records, but no result reached a broker or a sink. The application " +
    "dropped them, for example after an error. The brokers cannot see why.";
  return { fault, cause, fix: fault === null ? READ_TRACE : fix };
}
