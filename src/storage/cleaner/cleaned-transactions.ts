import { batchLastOffset, batchProducerId, isTransactional } from "../../protocol/records/batch.ts";
import type { AbortedTransaction } from "../format/txn-index.ts";

interface OpenAbort {
  readonly transaction: AbortedTransaction;
  hasBatches: boolean;
}

/** The type of a transaction marker. */
export type MarkerType = "COMMIT" | "ABORT";

/**
 * Tracks transactions while a log is compacted in offset order, like Kafka's
 * CleanedTransactionMetadata. It identifies aborted batches, and markers that are obsolete because
 * no batch of their transaction remains.
 */
export class CleanedTransactions {
  /** Aborted transactions that the scan has not reached yet, sorted by first offset. */
  #upcoming: AbortedTransaction[] = [];
  readonly #aborting = new Map<number, OpenAbort>();
  readonly #committing = new Set<number>();
  #kept: AbortedTransaction[] = [];

  /** Registers aborted transactions from the transaction indexes of the segments to be scanned. */
  addAborted(aborted: readonly AbortedTransaction[]): void {
    this.#upcoming = [...this.#upcoming, ...aborted].sort((a, b) => a.firstOffset - b.firstOffset);
  }

  /** Processes a data batch. Returns true if it belongs to an aborted transaction. */
  onDataBatch(bytes: Buffer, at: number): boolean {
    this.#advanceTo(batchLastOffset(bytes, at));
    if (!isTransactional(bytes, at)) return false;
    const producerId = batchProducerId(bytes, at);
    const abort = this.#aborting.get(producerId);
    if (abort === undefined) {
      this.#committing.add(producerId);
      return false;
    }
    abort.hasBatches = true;
    return true;
  }

  /** Processes a transaction marker. Returns true if no batch of its transaction remains. */
  onMarker(bytes: Buffer, at: number, type: MarkerType): boolean {
    this.#advanceTo(batchLastOffset(bytes, at));
    const producerId = batchProducerId(bytes, at);
    if (type === "COMMIT") return !this.#committing.delete(producerId);
    const abort = this.#aborting.get(producerId);
    this.#aborting.delete(producerId);
    if (abort?.hasBatches !== true) return true;
    this.#kept.push(abort.transaction);
    return false;
  }

  /**
   * Returns the aborted transactions that ended since the last call and still had batches, for the
   * new transaction index.
   */
  takeKept(): readonly AbortedTransaction[] {
    const kept = this.#kept;
    this.#kept = [];
    return kept;
  }

  #advanceTo(offset: number): void {
    while (this.#upcoming[0] !== undefined && this.#upcoming[0].firstOffset <= offset) {
      const transaction = this.#upcoming[0];
      this.#upcoming.shift();
      if (!this.#aborting.has(transaction.producerId)) {
        this.#aborting.set(transaction.producerId, { transaction, hasBatches: false });
      }
    }
  }
}
