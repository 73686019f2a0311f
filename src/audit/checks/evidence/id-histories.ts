import type { Evidence } from "./evidence.ts";
import type { Attempt, Copy } from "./histories.ts";
import type { IdentifiedBatch } from "./identity.ts";
import { readSends } from "./sends.ts";

/** An attempt to send a record, with the record's identity. */
export interface IdentifiedAttempt extends Attempt {
  readonly identity: number;
}

/**
 * The attempts to produce one id, and its stored copies, in all topics. It spans every record that contains the id, whereas
 * a `RecordHistory` is about identical records. A trace also makes one for a single record without an id.
 */
export interface IdHistory {
  /** In the order of their responses. The first and the last are always kept. */
  attempts: IdentifiedAttempt[];
  /** The number of attempts beyond `MAX_ATTEMPTS`. */
  omittedCount: number;
  /**
   * The offsets at which the id was stored, including those in open or aborted transactions, and those that retention has
   * since deleted.
   */
  copies: Copy[];
}

/** The search for the accepted ids in the ledger. */
export interface IdSearch {
  /** Returns a function that finds the ids in a record. One pass over the ledger must call it for every record in order. */
  beginPass(): (topic: string, records: IdentifiedBatch, index: number) => readonly number[];
}

const MAX_ATTEMPTS = 12;
/** The max number of ids whose histories are in memory at once. */
const IDS_PER_PASS = 100_000;

export function emptyIdHistory(): IdHistory {
  return { attempts: [], omittedCount: 0, copies: [] };
}

/** Yields each of these inputs with the history of its id. It reads the ledger once for every `IDS_PER_PASS` inputs. */
export function* idHistoriesOf(
  evidence: Evidence,
  search: IdSearch,
  inputs: readonly number[],
): Generator<readonly [input: number, history: IdHistory]> {
  for (let start = 0; start < inputs.length; start += IDS_PER_PASS) {
    const share = inputs.slice(start, start + IDS_PER_PASS);
    const byId = new Map(share.map((input) => [input, emptyIdHistory()]));
    fillIdHistories(evidence, search, byId, new Map());
    yield* byId;
  }
}

/**
 * Reads the ledger once to fill the given empty histories. `byId` selects records by the input whose id they contain, and
 * `byIdentity` by the hash of their content.
 */
export function fillIdHistories(
  evidence: Evidence,
  search: IdSearch | null,
  byId: ReadonlyMap<number, IdHistory>,
  byIdentity: ReadonlyMap<number, IdHistory>,
): void {
  // An attempt that failed may have stored its record at an offset that only the final log shows.
  const unplaced = new Map<number, IdHistory[]>();
  const idsIn = byId.size === 0 ? undefined : search?.beginPass();
  readSends(evidence.source, (send, records) => {
    const log = evidence.logs.of(send);
    for (const [index, identity] of records.identities.entries()) {
      const ids = idsIn?.(send.topic, records, index) ?? [];
      const histories = ids.map((id) => byId.get(id));
      if (byIdentity.size > 0) histories.push(byIdentity.get(identity));
      for (const history of histories) {
        if (history === undefined) continue;
        const isMissing = evidence.isMissing(send, index, identity);
        addAttempt(history, { send, index, identity, isMissing });
        const offset = send.baseOffset + index;
        if (send.baseOffset < 0) {
          const waiting = unplaced.getOrInsertComputed(identity, () => []);
          if (!waiting.includes(history)) waiting.push(history);
        } else if (
          log !== undefined &&
          (!isMissing || !evidence.isDisplaced(log, send, offset, identity))
        ) {
          addCopy(history, { log, offset });
        }
      }
    }
  });
  for (const log of unplaced.size === 0 ? [] : evidence.logs.all) {
    for (const [index, identity] of log.identities.entries()) {
      for (const history of unplaced.get(identity) ?? []) {
        addCopy(history, { log, offset: log.startOffset + index });
      }
    }
  }
}

/** Whether a topic was sent one of the ids. It reads the ledger once. */
export function hasAnyId({ source }: Evidence, search: IdSearch, topic: string): boolean {
  const idsIn = search.beginPass();
  const topics = new Set<string>();
  readSends(source, (send, records) => {
    for (const index of records.identities.keys())
      if (idsIn(send.topic, records, index).length > 0) topics.add(send.topic);
  });
  return topics.has(topic);
}

/** Whether a read_committed consumer can read a copy, or could before retention removed it. */
export function isReadable({ log, offset }: Copy): boolean {
  const slot = log.slotAt(offset);
  return slot === "committed" || slot === "absent";
}

function addAttempt(history: IdHistory, attempt: IdentifiedAttempt): void {
  const { attempts } = history;
  // The first push onto an empty array allocates 17 elements, and most histories need one.
  if (attempts.length === 0) history.attempts = [attempt];
  else attempts.push(attempt);
  if (attempts.length <= MAX_ATTEMPTS) return;
  const middle = MAX_ATTEMPTS / 2;
  const failed = attempts.findIndex(({ send }, index) => index >= middle && send.baseOffset < 0);
  attempts.splice(failed === -1 || failed === MAX_ATTEMPTS ? middle : failed, 1);
  history.omittedCount += 1;
}

function addCopy(history: IdHistory, copy: Copy): void {
  const { copies } = history;
  if (copies.some(({ log, offset }) => log === copy.log && offset === copy.offset)) return;
  if (copies.length === 0) history.copies = [copy];
  else copies[Math.min(copies.length, MAX_ATTEMPTS)] = copy;
}
