import { bisect, partitionPoint } from "../../../base/binary-search.ts";
import { FEED_CLIENT_ID } from "../../../timeline/run-events.ts";
import type { Evidence } from "./evidence.ts";
import type { IdentifiedBatch } from "./identity.ts";
import type { LogIndex } from "./log-index.ts";
import { readSends, type Send } from "./sends.ts";
import { MAX_RETRIED_COPIES } from "./suspects.ts";

/** One transmission of a record: the record at `index` in a send. */
export interface Attempt {
  readonly send: Send;
  readonly index: number;
  /** Whether it was acknowledged and the final log lacks it. */
  readonly isMissing: boolean;
}

/** The partition and offset at which a record was stored. */
export interface Copy {
  readonly log: LogIndex;
  readonly offset: number;
}

/** The sends and stored copies of the records with one identity, that is, with equal topic, key, value and headers. */
export interface RecordHistory {
  readonly topic: string;
  readonly key: string | null;
  /** A hash of the whole key, of which `key` may be only the start. */
  readonly keyHash: number;
  /** In the order of their arrival. If `isTruncated`, the later ones are listed only if missing. */
  readonly attempts: Attempt[];
  /** The stored copies, in offset order within each partition. The list is capped at one more than `attempts`. */
  readonly copies: Copy[];
  acknowledgedCount: number;
  /** Whether it was sent far more often than retries can explain. */
  isTruncated: boolean;
}

/**
 * The result of one read of the ledger: the histories of a part of the suspects (the records that failed, are missing or
 * are stored twice).
 */
export interface HistoryPass {
  readonly histories: readonly RecordHistory[];
  /** The sends without a suspect record that came right before or after one on its connection. */
  readonly neighbors: readonly Send[];
  /**
   * For each send of a suspect record, when the next fresh send arrived on its connection. A fresh send was acknowledged
   * and has a record that was never sent again, which shows that the client was still receiving responses.
   */
  readonly nextFreshSendsMs: ReadonlyMap<Send, number>;
  /** The fraction of all suspects that this pass covers. They are a random sample. */
  readonly share: number;
}

/** The max number of suspects whose histories are in memory at once, at about 600 bytes each. */
const SUSPECTS_PER_PASS = 200_000;

/** Reads the ledger again, as often as it takes to yield the history of every suspect. */
export function* readHistories(
  evidence: Evidence,
  suspects: Float64Array,
  suspectsPerPass = SUSPECTS_PER_PASS,
): Generator<HistoryPass> {
  for (let start = 0; start < suspects.length;) {
    const lowest = suspects[start] ?? 0;
    const highest = suspects[Math.min(start + suspectsPerPass, suspects.length) - 1] ?? 0;
    const end = partitionPoint(suspects, (identity) => identity <= highest);
    const reader = new HistoryReader(evidence, suspects, lowest, highest);
    yield reader.read((end - start) / suspects.length);
    start = end;
  }
}

/** Returns the attempt that stored a copy: the one acknowledged there, or else one that failed. */
export function attemptBehind(
  { attempts }: { readonly attempts: readonly Attempt[] },
  copy: Copy,
): Attempt | undefined {
  const toLog = attempts.filter(
    ({ send }) => send.topicId === copy.log.topicId && send.partition === copy.log.partition,
  );
  const acknowledged = toLog.find(
    ({ send, index, isMissing }) =>
      send.outcome === "acknowledged" && !isMissing && send.baseOffset + index === copy.offset,
  );
  return acknowledged ?? toLog.find(({ send }) => send.outcome !== "acknowledged");
}

/** Reads the ledger once, for the suspects whose identity hashes lie between `lowest` and `highest`. */
class HistoryReader {
  readonly #evidence: Evidence;
  readonly #suspects: Float64Array;
  readonly #lowest: number;
  readonly #highest: number;
  readonly #histories = new Map<number, RecordHistory>();
  readonly #neighbors: Send[] = [];
  /** For each connection and partition, its last send, or null if that had a suspect record. */
  readonly #previous = new Map<string, Send | null>();
  readonly #nextFreshSendsMs = new Map<Send, number>();
  /** For each connection, the sends of suspects that have no entry in `#nextFreshSendsMs` yet. */
  readonly #unfollowed = new Map<string, Send[]>();

  constructor(evidence: Evidence, suspects: Float64Array, lowest: number, highest: number) {
    this.#evidence = evidence;
    this.#suspects = suspects;
    this.#lowest = lowest;
    this.#highest = highest;
  }

  read(share: number): HistoryPass {
    const { source, logs } = this.#evidence;
    readSends(source, (send, records) => {
      if (send.clientId !== FEED_CLIENT_ID) this.#readSend(send, records);
    });
    for (const log of logs.all) this.#findCopies(log);
    const histories = [...this.#histories.values()];
    for (const { attempts } of histories)
      attempts.sort((a, b) => a.send.arrivalMs - b.send.arrivalMs);
    return {
      histories,
      neighbors: this.#neighbors,
      nextFreshSendsMs: this.#nextFreshSendsMs,
      share,
    };
  }

  #readSend(send: Send, records: IdentifiedBatch): void {
    let hasSuspect = false;
    let hasAttempt = false;
    let isFresh = false;
    for (let index = 0; index < records.identities.length; index += 1) {
      const identity = records.identities[index] ?? 0;
      if (!includes(this.#suspects, identity)) {
        isFresh = true;
        continue;
      }
      hasSuspect = true;
      if (identity < this.#lowest || identity > this.#highest) continue;
      hasAttempt = this.#addAttempt(send, records, index, identity) || hasAttempt;
    }
    if (hasAttempt || !hasSuspect) this.#findNeighbors(send, hasAttempt);
    if (isFresh && send.outcome === "acknowledged") this.#noteFreshSend(send);
    if (hasAttempt) this.#unfollowed.getOrInsertComputed(send.connectionId, () => []).push(send);
  }

  #noteFreshSend({ connectionId, requestId, arrivalMs }: Send): void {
    const sends = this.#unfollowed.get(connectionId);
    if (sends === undefined) return;
    for (const send of sends) {
      if (send.requestId < requestId) this.#nextFreshSendsMs.set(send, arrivalMs);
    }
    const later = sends.filter((send) => send.requestId >= requestId);
    this.#unfollowed.set(connectionId, later);
  }

  #findNeighbors(send: Send, hasAttempt: boolean): void {
    const pipeline = `${send.connectionId}/${send.topicId}/${send.partition}`;
    const previous = this.#previous.get(pipeline);
    if (hasAttempt && previous !== undefined && previous !== null) this.#neighbors.push(previous);
    if (!hasAttempt && previous === null) this.#neighbors.push(send);
    this.#previous.set(pipeline, hasAttempt ? null : send);
  }

  /** Adds an attempt to its record's history. Returns false if it was left out because the history is truncated. */
  #addAttempt(send: Send, records: IdentifiedBatch, index: number, identity: number): boolean {
    const history = this.#histories.getOrInsertComputed(identity, () => ({
      topic: send.topic,
      key: records.keyAt(index),
      keyHash: records.keyHashAt(index),
      attempts: [],
      copies: [],
      acknowledgedCount: 0,
      isTruncated: false,
    }));
    const isAcknowledged = send.outcome === "acknowledged";
    const isMissing = isAcknowledged && this.#evidence.isMissing(send, index, identity);
    if (isAcknowledged) history.acknowledgedCount += 1;
    history.isTruncated = history.acknowledgedCount > MAX_RETRIED_COPIES;
    if (history.isTruncated && !isMissing) return false;
    history.attempts.push({ send, index, isMissing });
    return true;
  }

  #findCopies(log: LogIndex): void {
    for (let index = 0; index < log.identities.length; index += 1) {
      const identity = log.identities[index] ?? 0;
      if (identity < this.#lowest || identity > this.#highest) continue;
      const history = this.#histories.get(identity);
      if (history === undefined || history.copies.length > history.attempts.length) continue;
      history.copies.push({ log, offset: log.startOffset + index });
    }
  }
}

function includes(sorted: Float64Array, value: number): boolean {
  return sorted[bisect(0, sorted.length, (index) => (sorted[index] ?? 0) < value)] === value;
}
