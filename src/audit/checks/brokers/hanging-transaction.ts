import { NODE_EXITS } from "../evidence/cluster-history.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { TIMES } from "../common/times.ts";
import type { Explanation, Findings } from "../findings/findings.ts";
import type { LogIndex } from "../evidence/log-index.ts";
import type { Send } from "../evidence/sends.ts";
import { generalFix } from "../findings/fix.ts";

/** Finds the transactions that are open although their coordinator should have aborted them. */
export function findHangingTransactions(
  evidence: Evidence,
  log: LogIndex,
  findings: Findings,
): void {
  const { source, transactions, transactionalSends } = evidence;
  for (const { producerId, firstOffset } of log.openTransactions) {
    const send = transactionalSends.get(log)?.get(producerId);
    if (send === undefined) continue;
    const timeoutMs =
      transactions.producer(producerId)?.transactionTimeoutMs ?? TIMES.maxTransactionTimeoutMs;
    const abortableMs = Math.max(send.resultMs + timeoutMs, lastFailoverMs(evidence));
    if (source.endMs < abortableMs + TIMES.abortGraceMs) continue;
    const tally = findings.tally({
      kind: "hanging-transaction",
      severity: "warning",
      log,
      clientId: send.clientId,
      group: null,
      explanation: explain(evidence, log, send, firstOffset, timeoutMs),
    });
    tally.addStored(log.openRecordsOf(producerId), send.arrivalMs);
  }
}

/** Returns when a node last exited or returned. A coordinator aborts nothing until it has loaded. */
function lastFailoverMs({ cluster }: Evidence): number {
  return cluster.faults
    .filter(({ kind }) => NODE_EXITS.has(kind) || kind === "pause")
    .reduce((lastMs, { startMs, endMs }) => Math.max(lastMs, endMs ?? startMs), -Infinity);
}

function explain(
  { cluster }: Evidence,
  log: LogIndex,
  send: Send,
  firstOffset: number,
  timeoutMs: number,
): Explanation {
  const loss = cluster.lastFault(["power-off", "wipe-disk"], send.arrivalMs, Infinity);
  return {
    fault: loss ?? cluster.requestFault(send.faultId) ?? null,
    cause: {
      code: "marker-missing",
      transactionalId: send.transactionalId ?? "",
      timeoutMs,
      topic: log.topic,
      partition: log.partition,
      firstOffset,
      wasDataLost: loss !== null,
    },
    fix: generalFix(),
  };
}
