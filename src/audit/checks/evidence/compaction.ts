import type { AuditSource } from "../../../timeline/source.ts";
import type { ClusterHistory } from "./cluster-history.ts";
import type { IdentifiedBatch } from "./identity.ts";
import type { LogIndex, LogIndexes } from "./log-index.ts";
import type { Overwrites } from "./overwrites.ts";
import { wasRejected } from "./rejections.ts";
import { readSends, type Send } from "./sends.ts";
import type { Transactions } from "./transactions.ts";

/** The evidence of a complete pass over the ledger. */
interface Facts {
  readonly source: AuditSource;
  readonly cluster: ClusterHistory;
  readonly logs: LogIndexes;
  readonly transactions: Transactions;
  readonly overwrites: Overwrites;
}

/** For each key hash of a log, the offset of its last record. */
interface LastOffsets {
  /** The last offsets among the records of the final log. */
  readonly stored: ReadonlyMap<number, number>;
  /**
   * The last offsets among the writes that can replace a record without being in the final log: tombstones, and writes in
   * flight at the audit. Infinity is an unknown offset.
   */
  readonly unseen: Map<number, number>;
}

/** Distinguishes the records that a compacted log no longer needs from those that were lost or abandoned. */
export class Compaction {
  readonly #facts: Facts;
  readonly #lostOffsets = new Map<LogIndex, Map<number, Set<number>>>();
  /** For each compacted log and key hash, the last send that has taken effect. */
  #lastWrites: Map<LogIndex, Map<number, Send>> | undefined;

  constructor(facts: Facts) {
    this.#facts = facts;
  }

  /**
   * Returns the identities of the acknowledged records that a compacted log lacks although no later record has replaced
   * their key. If such a log has gaps, it reads the ledger twice.
   */
  findLost(): number[] {
    const { source, logs } = this.#facts;
    const cleaned = logs.all.filter((log) => log.isCompacted && log.hasGaps());
    // If the ledger is incomplete, it may lack the tombstone that explains a gap, so report no loss.
    if (cleaned.length === 0 || source.hasMissingEvents) return [];
    const byLog = new Map<LogIndex, LastOffsets>(
      cleaned.map((log) => [log, { stored: log.readLastOffsetsByKey(), unseen: new Map() }]),
    );
    const forEachSend = (visit: typeof noteUnseen): void =>
      readSends(source, (send, records) => {
        const log = logs.of(send);
        const last = log && byLog.get(log);
        if (log && last && this.#mayHaveTakenEffect(send)) visit(log, last, send, records);
      });
    forEachSend(noteUnseen);
    forEachSend((...sent) => this.#check(...sent));
    return [...this.#lostOffsets.values()].flatMap((byIdentity) => [...byIdentity.keys()]);
  }

  /** Whether `findLost` has found this record. */
  isLost(log: LogIndex, offset: number, identity: number): boolean {
    return this.#lostOffsets.get(log)?.get(identity)?.has(offset) === true;
  }

  /**
   * Whether this send of a key, or a later one, has taken effect in a compacted log. The log then lacks nothing, even if the
   * send has failed. The first call reads the ledger again.
   */
  isKeyUpToDate(log: LogIndex, keyHash: number, send: Send): boolean {
    this.#lastWrites ??= this.#readLastWrites();
    const last = this.#lastWrites.get(log)?.get(keyHash);
    return last !== undefined && !arrivedBefore(last, send);
  }

  #readLastWrites(): Map<LogIndex, Map<number, Send>> {
    const { source, logs } = this.#facts;
    const lastWrites = new Map<LogIndex, Map<number, Send>>();
    const lastOffsets = new Map<LogIndex, Map<number, number>>();
    readSends(source, (send, records) => {
      const log = logs.of(send);
      if (log?.isCompacted !== true || !this.#mayHaveTakenEffect(send)) return;
      const stored = lastOffsets.getOrInsertComputed(log, () => log.readLastOffsetsByKey());
      const writes = lastWrites.getOrInsertComputed(log, () => new Map<number, Send>());
      for (const [index, identity] of records.identities.entries()) {
        const keyHash = records.keyHashAt(index);
        const offset = stored.get(keyHash);
        // Without an acknowledgement, the final log must show the effect: the record or, after a tombstone, none of its key.
        const isShown =
          offset === undefined
            ? records.fieldsAt(index)[1] === null
            : log.identityAt(offset) === identity;
        if (!isShown && !this.#isCommitted(send)) continue;
        if (!arrivedBefore(send, writes.get(keyHash) ?? send)) writes.set(keyHash, send);
      }
    });
    return lastWrites;
  }

  #check(log: LogIndex, last: LastOffsets, send: Send, records: IdentifiedBatch): void {
    if (!this.#isCommitted(send)) return;
    for (const [index, identity] of records.identities.entries()) {
      const offset = send.baseOffset + index;
      if (!log.isGap(offset)) continue;
      const keyHash = records.keyHashAt(index);
      if (isSuperseded(last, keyHash, offset)) continue;
      const [key, value] = records.fieldsAt(index);
      // The cleaner drops the records without a key, which are from before the topic was compacted.
      if (key === null) continue;
      // The cleaner also drops a tombstone, after the older records of its key. An older record in our copy of the log does
      // not prove that the tombstone was lost, since the copy may have raced with the cleaner. Its offset must have been
      // reused too.
      const isUndone = last.stored.has(keyHash) && this.#facts.overwrites.isReused(log, offset);
      if (value === null && !isUndone) continue;
      const byIdentity = this.#lostOffsets.getOrInsertComputed(
        log,
        () => new Map<number, Set<number>>(),
      );
      byIdentity.getOrInsertComputed(identity, () => new Set<number>()).add(offset);
    }
  }

  /** A send with an unknown outcome may have taken effect, but not one that the broker rejected or its producer aborted. */
  #mayHaveTakenEffect(send: Send): boolean {
    const { cluster, transactions } = this.#facts;
    if (send.outcome === "pending") return true;
    if (send.outcome === "failed") return !wasRejected(cluster, send);
    return !transactions.isAborted(send, send.arrivalMs, send.resultMs);
  }

  /** Whether a send was acknowledged and, if transactional, committed. The cleaner drops aborted records whatever their keys. */
  #isCommitted(send: Send): boolean {
    if (send.baseOffset < 0) return false;
    if (send.transactionalId === null) return true;
    return this.#facts.transactions.commitTimeOf(send, send.arrivalMs, send.resultMs) !== null;
  }
}

function arrivedBefore(a: Send, b: Send): boolean {
  return a.arrivalMs === b.arrivalMs ? a.requestId < b.requestId : a.arrivalMs < b.arrivalMs;
}

function isSuperseded({ stored, unseen }: LastOffsets, keyHash: number, offset: number): boolean {
  return offset < Math.max(stored.get(keyHash) ?? -1, unseen.get(keyHash) ?? -1);
}

function noteUnseen(
  log: LogIndex,
  { unseen }: LastOffsets,
  send: Send,
  records: IdentifiedBatch,
): void {
  for (const index of records.identities.keys()) {
    const offset = send.baseOffset < 0 ? Infinity : send.baseOffset + index;
    if (offset < Infinity && !log.isGap(offset)) continue;
    if (send.outcome !== "pending" && records.fieldsAt(index)[1] !== null) continue;
    const keyHash = records.keyHashAt(index);
    unseen.set(keyHash, Math.max(offset, unseen.get(keyHash) ?? -1));
  }
}
