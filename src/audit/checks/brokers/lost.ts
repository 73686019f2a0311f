import type { Evidence } from "../evidence/evidence.ts";
import { faultBehindFailure, wasNeverStored } from "../findings/failure-cause.ts";
import type { SuspectPass } from "../findings/check.ts";
import type { Explanation, Findings, Tally } from "../findings/findings.ts";
import { type Attempt, attemptBehind, type RecordHistory } from "../evidence/histories.ts";
import type { LogIndex } from "../evidence/log-index.ts";
import { explainLoss } from "./loss-cause.ts";
import { wasHeldByPause } from "../evidence/retries.ts";
import type { Send } from "../evidence/sends.ts";
import { clientFix, generalFix } from "../findings/fix.ts";

/** Finds the records that were acknowledged, or received under acks=0, and are not in the log. */
export function findLost(evidence: Evidence, { histories }: SuspectPass, findings: Findings): void {
  const tallies = new Map<Send, Tally>();
  const report = ({ send, index }: Attempt, key: string | null): void => {
    const log = evidence.logs.of(send);
    if (log === undefined || !isPromised(evidence, send)) return;
    const offset = send.outcome === "acknowledged" ? send.baseOffset + index : null;
    const tally = tallies.getOrInsertComputed(send, () =>
      findings.tally({
        kind: "lost",
        severity: "error",
        log,
        clientId: send.clientId,
        group: null,
        explanation:
          offset === null ? explainDropped(evidence, send) : explain(evidence, log, send, offset),
        acks: send.acks,
      }),
    );
    tally.addOne(offset, key, send.arrivalMs);
  };
  for (const history of histories.single) {
    const attempt = hasSurvived(history) ? undefined : lostAttemptOf(evidence, history);
    if (attempt !== undefined) report(attempt, history.key);
  }
  for (const { attempts, key } of histories.repeated) {
    for (const attempt of attempts) if (attempt.isMissing) report(attempt, key);
  }
}

/** Whether consumers can read a copy that any of the attempts has stored, acknowledged or not. */
function hasSurvived(history: RecordHistory): boolean {
  return history.copies.some(
    (copy) =>
      copy.log.slotAt(copy.offset) === "committed" && attemptBehind(history, copy) !== undefined,
  );
}

/** Returns the attempt on which the producer relied, if the record is lost. */
function lostAttemptOf(evidence: Evidence, history: RecordHistory): Attempt | undefined {
  const { attempts, copies } = history;
  // A producer that sent the record again did not rely on an earlier acknowledgement. A request that
  // waited for a paused node arrives last although it was sent first.
  const last = attempts.findLast(({ send }) => !wasHeldByPause(evidence, send)) ?? attempts.at(-1);
  if (last === undefined) return undefined;
  if (last.isMissing) return last;
  if (copies.length > 0 || last.send.outcome === "acknowledged") return undefined;
  if (last.send.acks !== 0)
    return attempts.at(-1)?.isMissing === true ? attempts.at(-1) : undefined;
  return wasNeverStored(
    evidence,
    attempts.map(({ send }) => send),
  )
    ? last
    : undefined;
}

/** Whether the producer could rely on this send being stored. In a transaction, it can only after an acknowledged commit. */
function isPromised({ source, transactions }: Evidence, send: Send): boolean {
  if (send.transactionalId === null) return true;
  // An incomplete ledger may lack this transaction's abort, and the next transaction's commit would then look like its own.
  if (source.hasMissingEvents) return false;
  return transactions.commitTimeOf(send, send.arrivalMs, send.resultMs) !== null;
}

function explain(evidence: Evidence, log: LogIndex, send: Send, offset: number): Explanation {
  const { nodeId, acks, resultMs, clientId } = send;
  if (isMistakenForDuplicate(evidence, log, send, offset))
    return explainReusedSequence(evidence, send);
  const { isSampled } = evidence.cluster;
  if (
    log.slotAt(offset) === "aborted" &&
    !isSampled &&
    !isOverwritten(evidence, log, send, offset)
  ) {
    return {
      fault: evidence.cluster.lastFault(["power-off", "wipe-disk"], resultMs, Infinity),
      cause: { code: "commit-decision-lost" },
      fix: generalFix(),
    };
  }
  return explainLoss(evidence, { log, offset, nodeId, acks, timeMs: resultMs, clientId });
}

/** Whether the record at `offset` was written in a leader epoch that began after the acknowledgement. */
function isOverwritten({ cluster }: Evidence, log: LogIndex, send: Send, offset: number): boolean {
  const writer = cluster.startOfEpoch(log, log.epochAt(offset));
  return writer === undefined || writer.timeMs > send.resultMs;
}

/**
 * Whether the leader took a new batch for an idempotent retry: it acknowledged an offset at which it already had another
 * record.
 */
function isMistakenForDuplicate(
  evidence: Evidence,
  log: LogIndex,
  send: Send,
  offset: number,
): boolean {
  return (
    send.producerId >= 0 &&
    log.slotAt(offset) === "committed" &&
    evidence.cluster.stateAt(log, send.resultMs)?.leader === send.nodeId &&
    !isOverwritten(evidence, log, send, offset)
  );
}

function explainReusedSequence({ clients, cluster, producers }: Evidence, send: Send): Explanation {
  const failure = producers.lastFailureBefore(send.clientId, send.arrivalMs);
  return {
    fault:
      cluster.requestFault(failure?.faultId ?? null) ??
      cluster.faultBehind(send.nodeId, send.arrivalMs),
    cause: { code: "reused-sequence" },
    // kafkajs gives a failed send's sequence numbers to a concurrent one, and has no release with a fix.
    fix: generalFix(
      clients.libraryOf(send.clientId) === "kafkajs" ? "wait-for-each-send" : "upgrade",
    ),
  };
}

function explainDropped(evidence: Evidence, send: Send): Explanation {
  return {
    fault: faultBehindFailure(evidence, send),
    cause: {
      code: "dropped-without-ack",
      nodeId: send.nodeId,
      isSampled: evidence.cluster.isSampled,
    },
    fix: clientFix(evidence, send.clientId, ["acks-all"]),
  };
}
