import type { LogIndex } from "./log-index.ts";

/**
 * A record that was acknowledged more often than this is an equal payload that the application
 * sends on purpose. The limit bounds the memory for a payload that is sent millions of times.
 */
export const MAX_RETRIED_COPIES = 32;

/** The records that failed, are missing, or are stored more than once. The audit looks up every attempt to send them. */
export interface Suspects {
  /** Their identities in ascending order. Each appears once for every reason to suspect it. */
  readonly identities: Float64Array;
  /** For each topic, the number of records that are stored exactly once. */
  readonly uniqueCounts: ReadonlyMap<string, number>;
}

/** Collects the identities of the records that failed, are missing, or are stored more than once. */
export class SuspectCollector {
  #identities = new Float64Array(1024);
  #count = 0;

  add(identity: number): void {
    if (this.#count === this.#identities.length) {
      const grown = new Float64Array(this.#count * 2);
      grown.set(this.#identities);
      this.#identities = grown;
    }
    this.#identities[this.#count++] = identity;
  }

  /** Adds the records that the logs have more than once, and returns the result. */
  finish(logs: readonly LogIndex[]): Suspects {
    const byTopic = new Map<string, LogIndex[]>();
    for (const log of logs) byTopic.getOrInsertComputed(log.topic, () => []).push(log);
    const uniqueCounts = new Map<string, number>();
    for (const [topic, partitions] of byTopic) {
      uniqueCounts.set(topic, this.#addRepeated(sortedIdentities(partitions)));
    }
    return { identities: this.#identities.subarray(0, this.#count).sort(), uniqueCounts };
  }

  /** Adds the identities that repeat, and returns the number of those that do not. */
  #addRepeated(sorted: Float64Array): number {
    let uniqueCount = 0;
    let end = 0;
    for (let start = 0; start < sorted.length; start = end) {
      const identity = sorted[start] ?? 0;
      while (sorted[end] === identity) end += 1;
      const copies = Math.min(end - start, MAX_RETRIED_COPIES);
      if (copies === 1) uniqueCount += 1;
      else for (let copy = 0; copy < copies; copy += 1) this.add(identity);
    }
    return uniqueCount;
  }
}

function sortedIdentities(logs: readonly LogIndex[]): Float64Array {
  const all = new Float64Array(logs.reduce((count, log) => count + log.recordCount(), 0));
  let count = 0;
  for (const log of logs) {
    for (let index = 0; index < log.identities.length; index += 1) {
      const identity = log.identities[index] ?? 0;
      // An aborted record does not count as a duplicate, because the application is expected to send it again.
      if (identity !== 0 && log.slotAt(log.startOffset + index) !== "aborted")
        all[count++] = identity;
    }
  }
  return all.subarray(0, count).sort();
}
