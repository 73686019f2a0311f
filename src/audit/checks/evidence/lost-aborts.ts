import {
  batchBaseOffset,
  batchBaseSequence,
  batchLastOffset,
  batchProducerEpoch,
  batchProducerId,
} from "../../../protocol/records/batch.ts";
import type { AuditSource } from "../../../timeline/source.ts";
import type { OffsetRange } from "../results/types.ts";
import type { LogIndex, LogIndexes } from "./log-index.ts";
import { readSends, type Send } from "./sends.ts";
import type { Transactions } from "./transactions.ts";

/** A batch that a final log has as committed, although the abort of its transaction was acknowledged. */
export interface LostAbort extends OffsetRange {
  readonly log: LogIndex;
  readonly send: Send;
}

/**
 * Finds the batches whose abort marker a partition has lost, so that the producer's next commit marker covers them. A batch is
 * recognized by its sequence number, because a write that has failed, which is a common reason to abort, has no known offset.
 */
export function findLostAborts(
  source: AuditSource,
  logs: LogIndexes,
  transactions: Transactions,
): LostAbort[] {
  // An incomplete ledger may lack a transaction's commit, and the next transaction's abort would then look like its own.
  if (!transactions.hasAbort || source.hasMissingEvents) return [];
  const aborted = new Map<string, Send>();
  readSends(source, (send) => {
    if (transactions.isSurelyAborted(send)) aborted.set(keyOf(send, send), send);
  });
  const found = new Map<string, LostAbort>();
  for (const stored of source.finalLogs) {
    for (const { batch, transaction } of stored.batches()) {
      if (transaction !== "committed") continue;
      const key = keyOf(stored, {
        producerId: batchProducerId(batch),
        producerEpoch: batchProducerEpoch(batch),
        baseSequence: batchBaseSequence(batch),
      });
      const send = aborted.get(key);
      const log = logs.of(stored);
      if (send && log)
        found.set(key, { log, send, first: batchBaseOffset(batch), last: batchLastOffset(batch) });
    }
  }
  if (found.size === 0) return [];
  // The stored batch may be from another transaction: one that has reused the sequence number of a rejected write, or whose
  // retry has arrived late.
  readSends(source, (send) => {
    if (!transactions.isSurelyAborted(send)) found.delete(keyOf(send, send));
  });
  return [...found.values()];
}

function keyOf(
  { topicId, partition }: Pick<Send, "topicId" | "partition">,
  batch: Pick<Send, "producerId" | "producerEpoch" | "baseSequence">,
): string {
  return `${topicId}/${partition}/${batch.producerId}/${batch.producerEpoch}/${batch.baseSequence}`;
}
