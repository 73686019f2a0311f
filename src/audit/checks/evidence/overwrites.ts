import { FEED_CLIENT_ID } from "../../../timeline/run-events.ts";
import type { OffsetRange } from "../results/types.ts";
import type { ClusterHistory } from "./cluster-history.ts";
import type { LogIndex } from "./log-index.ts";
import { OffsetSet } from "./offset-set.ts";
import type { Send } from "./sends.ts";

interface Writes {
  /** For each leader epoch, by its start time: the offsets at which its leader is known to have had no record of an earlier epoch. */
  readonly epochs: Map<number, OffsetSet>;
  /** The max sequence number that each producer id and epoch has sent. */
  readonly sequences: Map<string, number>;
  /** The offsets that were acknowledged to the application, without idempotent retries. */
  readonly appended: OffsetSet;
}

/**
 * The offsets that each leader epoch wrote to, according to its acknowledgements. An offset can be
 * lost and written again several times, and the final log shows only the last time.
 */
export class Overwrites {
  readonly #cluster: ClusterHistory;
  readonly #writes = new Map<LogIndex, Writes>();

  constructor(cluster: ClusterHistory) {
    this.#cluster = cluster;
  }

  read(log: LogIndex, send: Send, recordCount: number): void {
    const writes = this.#writes.getOrInsertComputed(log, () => ({
      epochs: new Map<number, OffsetSet>(),
      sequences: new Map<string, number>(),
      appended: new OffsetSet({ tracksRepeats: true }),
    }));
    const isRetry = noteSequence(writes.sequences, send);
    if (send.outcome !== "acknowledged") return;
    if (!isRetry) noteAppend(writes, log, send, recordCount);
    const state = this.#cluster.stateAt(log, send.resultMs);
    const epoch = this.#cluster.startOfEpoch(log, state?.leaderEpoch ?? null);
    if (epoch?.leader !== send.nodeId || send.arrivalMs < epoch.timeMs) return;
    // A new append shows that the leader had nothing from this offset on. An idempotent retry may be acknowledged at its
    // original offset, so it says nothing about later ones.
    const last = isRetry ? send.baseOffset + recordCount - 1 : Infinity;
    writes.epochs
      .getOrInsertComputed(epoch.timeMs, () => new OffsetSet())
      .add(send.baseOffset, last);
  }

  /** Returns the offsets within `range` that were acknowledged for two writes, of which the log has lost one. */
  reusedWithin(log: LogIndex, range: OffsetRange): OffsetRange[] {
    return this.#writes.get(log)?.appended.repeatedWithin(range) ?? [];
  }

  isReused(log: LogIndex, offset: number): boolean {
    return this.reusedWithin(log, { first: offset, last: offset }).length > 0;
  }

  /** Returns the start of the first leader epoch after `timeMs` that lacked the record at `offset`. */
  firstAfter(log: LogIndex, offset: number, timeMs: number): number {
    let firstMs = Infinity;
    for (const [startMs, offsets] of this.#writes.get(log)?.epochs ?? []) {
      if (startMs <= timeMs || startMs >= firstMs) continue;
      if (offsets.within({ first: offset, last: offset }).length > 0) firstMs = startMs;
    }
    return firstMs;
  }
}

function noteAppend({ appended }: Writes, log: LogIndex, send: Send, recordCount: number): void {
  if (send.baseOffset < 0 || send.clientId === FEED_CLIENT_ID) return;
  // A leader that was behind may use the offset of a deleted record again, which loses nothing.
  appended.add(
    Math.max(send.baseOffset, log.deletedEndOffset()),
    send.baseOffset + recordCount - 1,
  );
}

/** Notes the sequence number of a send, and returns whether its producer may have sent it before. */
function noteSequence(sequences: Map<string, number>, send: Send): boolean {
  if (send.producerId < 0) return false;
  const producer = `${send.producerId}/${send.producerEpoch}`;
  if (send.baseSequence <= (sequences.get(producer) ?? -1)) return true;
  sequences.set(producer, send.baseSequence);
  return false;
}
