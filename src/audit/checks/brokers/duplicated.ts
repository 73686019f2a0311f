import type { Evidence } from "../evidence/evidence.ts";
import { causeOfRepetition, type Repetition } from "../results/repetition.ts";
import { TIMES } from "../common/times.ts";
import { faultBehindFailure } from "../findings/failure-cause.ts";
import {
  fixOfRepetition,
  pairOfSends,
  readBetween,
  withNeighbour,
} from "../findings/repetition-cause.ts";
import type { SuspectPass } from "../findings/check.ts";
import type { Explanation, Findings } from "../findings/findings.ts";
import { attemptBehind, type RecordHistory } from "../evidence/histories.ts";
import type { Send } from "../evidence/sends.ts";
import { clientFix, generalFix } from "../findings/fix.ts";

/** Finds the records that a retry or the application stored again. It reports every copy but the first. */
export function findDuplicated(
  evidence: Evidence,
  { histories, resent }: SuspectPass,
  findings: Findings,
): void {
  for (const history of [...histories.single, ...resent.keys()]) {
    if (history.copies.length < 2) continue;
    const [original, ...duplicates] = committedCopiesOf(history);
    // If there are more copies than attempts in the ledger, some were written before the recording began, so report none.
    if (original === undefined || duplicates.length >= history.attempts.length) continue;
    for (const { log, offset, send } of duplicates) {
      const tally = findings.tally({
        kind: "duplicated",
        severity: "warning",
        log,
        clientId: send.clientId,
        group: null,
        explanation: explain(evidence, original.send, send, resent.has(history)),
      });
      tally.addStored([{ first: offset, last: offset }], send.arrivalMs);
    }
  }
}

/** Returns the copies that every consumer sees, each with the send that stored it, oldest first. */
function committedCopiesOf(history: RecordHistory) {
  const copies = history.copies.flatMap((copy) => {
    const send = attemptBehind(history, copy)?.send;
    const isCommitted = copy.log.slotAt(copy.offset) === "committed";
    return send !== undefined && isCommitted ? [{ send, ...copy }] : [];
  });
  const isOnePartition = copies.every(({ log }) => log === copies[0]?.log);
  return isOnePartition ? copies : copies.sort((a, b) => a.send.arrivalMs - b.send.arrivalMs);
}

/**
 * Explains a duplicate as a producer's retry, or as repeated work of the application. It is the latter if a new process
 * sent the copy, or if the first request succeeded and input was redelivered in between. Without ids, only the timing links
 * that redelivery to this record.
 */
function explain(evidence: Evidence, original: Send, copy: Send, isResent: boolean): Explanation {
  const sinceMs = original.arrivalMs - TIMES.sameSendMs;
  const pair = withNeighbour(evidence, pairOfSends(evidence, original, copy), sinceMs);
  const redelivery = evidence.consumers.hasRedelivery(pair.fromMs, pair.toMs, copy.topic)
    ? pair
    : undefined;
  const { cause, fault } = readBetween(evidence, pair, redelivery);
  const isNewProcess = cause.between === "exit" && original.connectionId !== copy.connectionId;
  if (isResent || isNewProcess || (redelivery !== undefined && !original.hasRequestFailed))
    return { cause, fault, fix: fixOfRepetition(evidence, cause, copy, redelivery) };

  const because = (retry: Repetition["retry"], fix: Explanation["fix"]): Explanation => ({
    cause: causeOfRepetition({ ...pair.facts, between: "producer-retry", retry }),
    fault: pair.fault ?? faultBehindFailure(evidence, original),
    fix,
  });
  if (copy.producerId < 0)
    return because("no-idempotence", clientFix(evidence, copy.clientId, ["idempotence"]));
  if (copy.producerId !== original.producerId) return because("new-sequence", generalFix());
  const inTurn = generalFix("wait-for-each-send");
  if (copy.partition !== original.partition) return because("other-partition", inTurn);
  // kafkajs gives a failed send's sequence numbers to a concurrent one, and new ones to the retry.
  const isKafkajs = evidence.clients.libraryOf(copy.clientId) === "kafkajs";
  return because("new-sequence", isKafkajs ? inTurn : generalFix());
}
