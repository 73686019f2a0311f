import type { Evidence } from "../evidence/evidence.ts";
import { describeFailure, faultBehindFailure } from "./failure-cause.ts";
import type { SuspectPass } from "./check.ts";
import type { Explanation, Findings } from "./findings.ts";
import { attemptBehind, type RecordHistory } from "../evidence/histories.ts";
import type { Send } from "../evidence/sends.ts";
import { advise } from "./advice.ts";
import { agree, changeCode, records } from "./text.ts";

/** Finds the records that a retry or the application stored again. It reports every copy but the first. */
export function findDuplicated(
  evidence: Evidence,
  { histories, resent }: SuspectPass,
  findings: Findings,
): void {
  for (const history of [...histories.single, ...resent.keys()]) {
    if (history.copies.length < 2) continue;
    const [original, ...duplicates] = committedCopiesOf(history);
    // Copies beyond the number of attempts are older than this cluster.
    if (original === undefined || duplicates.length >= history.attempts.length) continue;
    const reason = resent.get(history);
    for (const { log, offset, send } of duplicates) {
      const tally = findings.tally({
        kind: "duplicated",
        severity: "warning",
        log,
        clientId: send.clientId,
        group: null,
        explanation:
          reason === undefined
            ? explain(evidence, original.send, send)
            : explainResent(evidence, original.send, send, reason),
        describe: (count, partition) =>
          `${records(count)} in ${partition} ${agree(count, "is a duplicate", "are duplicates")} that ${reason === undefined ? "a retry stored" : "the application sent again"}.`,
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

function explain(evidence: Evidence, original: Send, retry: Send): Explanation {
  const failure = evidence.producers.lastFailureBefore(retry.clientId, retry.arrivalMs);
  const isOtherFailure =
    original.outcome === "acknowledged" && (failure?.resultMs ?? 0) > original.arrivalMs - 1000;
  const fault =
    (isOtherFailure ? evidence.cluster.requestFault(failure?.faultId ?? null) : undefined) ??
    faultBehindFailure(evidence, original);
  const stored = `The broker stored these records, but ${describeDoubt(original)}, so the producer sent them again.`;
  if (retry.producerId < 0) {
    return {
      fault,
      cause: `${stored} Without idempotence, the broker cannot recognize a retry.`,
      fix: advise(evidence, retry.clientId, ["idempotence"]),
    };
  }
  if (retry.partition !== original.partition) {
    return {
      fault,
      cause: `${stored} The retry went to another partition, and idempotence works only within one.`,
      fix: changeCode("Give each record a key or an explicit partition."),
    };
  }
  return {
    fault,
    cause:
      `${stored} The retry had another producer id or sequence number, so idempotence did not ` +
      "apply. This happens when the application, and not the client library, sends a record again, " +
      "and when the library starts a new sequence with several requests in flight. The requests do not show which.",
    fix: advise(
      evidence,
      retry.clientId,
      ["one-in-flight"],
      [],
      "Leave retries to the client library.",
    ),
  };
}

function explainResent(
  evidence: Evidence,
  original: Send,
  copy: Send,
  reason: "replay" | "unexplained",
): Explanation {
  if (reason === "unexplained") {
    return {
      fault: null,
      cause:
        "The application sent these records twice, although the topic's other records are unique. The cause is not known.",
      fix: changeCode(
        "Check whether the application sends a record again after a timeout. If the records are equal on purpose, give each a unique id.",
      ),
    };
  }
  const [fromMs, toMs] = [original.arrivalMs, copy.arrivalMs];
  const fault = evidence.cluster.applicationFault(fromMs, toMs);
  if (!evidence.consumers.hasRedelivery(fromMs, toMs, copy.topic)) {
    return {
      fault,
      cause:
        "The application was interrupted after it had sent these records, and then sent them again.",
      fix: changeCode("Give each record a unique id by which consumers can skip duplicates."),
    };
  }
  return {
    fault: fault ?? evidence.cluster.lastFault(["rebalance", "expire-member"], fromMs, toMs),
    cause:
      "The application's group received input again that it had not committed, and the application wrote the output again.",
    fix: advise(evidence, copy.clientId, ["transactions"]),
  };
}

/** Says why the producer did not know that a send had succeeded. */
function describeDoubt(send: Send): string {
  if (send.outcome !== "acknowledged") return `the request ${describeFailure(send)}`;
  if (send.hasRequestFailed) return "another partition of the same request failed";
  return "the response came too late or another request of the same call failed";
}
