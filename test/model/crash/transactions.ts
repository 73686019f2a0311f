import {
  batchBaseOffset,
  batchProducerId,
  isControl,
  isTransactional,
} from "../../../src/protocol/records/batch.ts";
import { readEndMarker } from "../../../src/storage/format/end-marker.ts";
import type { Log } from "../../../src/storage/log/log.ts";

/**
 * Derives the open and aborted transactions from a log's batches, to compare them with what the log
 * reports.
 */
export class Transactions {
  /** The first offset of each producer's open transaction. */
  readonly #open = new Map<number, number>();
  readonly #aborted: string[] = [];

  note(bytes: Buffer): void {
    if (!isTransactional(bytes)) return;
    const producerId = batchProducerId(bytes);
    if (!isControl(bytes)) {
      if (!this.#open.has(producerId)) this.#open.set(producerId, batchBaseOffset(bytes));
      return;
    }
    const firstOffset = this.#open.get(producerId);
    this.#open.delete(producerId);
    if (firstOffset !== undefined && readEndMarker(bytes, 0)?.isAbort === true) {
      this.#aborted.push(`${producerId} from ${firstOffset}`);
    }
  }

  /**
   * Checks the log's aborted transactions (invariant `no-aborted-reads`) and first unstable offset
   * (invariant `last-stable-offset-valid`). A compacted log may list aborted transactions whose
   * batches are gone.
   */
  async violations(log: Log): Promise<string[]> {
    const violations: string[] = [];
    const { logEndOffset } = log;
    const listed = await log.abortedTransactions(0, logEndOffset);
    const found = listed.map(({ producerId, firstOffset }) => `${producerId} from ${firstOffset}`);
    const isRight = log.config.cleanupPolicy.compacts
      ? this.#aborted.every((text) => found.includes(text))
      : found.join() === this.#aborted.join();
    if (!isRight) {
      violations.push(
        `no-aborted-reads: expected the aborted transactions ${this.#aborted.join()}, but the log lists ${found.join()}`,
      );
    }
    const oldest = this.#open.size === 0 ? null : Math.min(...this.#open.values());
    const unstable = log.firstUnstableOffset(logEndOffset);
    if (unstable !== oldest)
      violations.push(
        `last-stable-offset-valid: the first unstable offset is ${unstable}, but should be ${oldest}`,
      );
    return violations;
  }
}
