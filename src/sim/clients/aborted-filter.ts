import {
  batchLastOffset,
  batchProducerId,
  isControl,
  isTransactional,
} from "../../protocol/records/batch.ts";
import type { AbortedTransaction } from "../../protocol/records/fetched-batches.ts";
import { readEndMarker } from "../../storage/format/end-marker.ts";

/** Finds the aborted batches in one Fetch response, in the same way as Kafka's consumers. */
export class AbortedFilter {
  /** The listed transactions that start after the batches seen so far. */
  #upcoming: readonly AbortedTransaction[];
  /** The producers whose batches are aborted until their next abort marker. */
  readonly #producerIds = new Set<number>();

  constructor(aborted: readonly AbortedTransaction[]) {
    this.#upcoming = aborted;
  }

  /** Whether the batch belongs to an aborted transaction. Call it for every batch, in order. */
  skips(bytes: Buffer, at: number): boolean {
    if (!isTransactional(bytes, at)) return false;
    const lastOffset = batchLastOffset(bytes, at);
    for (const { producerId, firstOffset } of this.#upcoming)
      if (firstOffset <= lastOffset) this.#producerIds.add(producerId);
    this.#upcoming = this.#upcoming.filter(({ firstOffset }) => firstOffset > lastOffset);
    const producerId = batchProducerId(bytes, at);
    if (isControl(bytes, at) && readEndMarker(bytes, at)?.isAbort === true)
      this.#producerIds.delete(producerId);
    return this.#producerIds.has(producerId);
  }
}
