import type { FindingKind } from "../../../../src/audit/checks/results/types.ts";
import type { ClientTransaction } from "../../../../src/sim/clients/transaction-history.ts";
import { type Consumption, type ConsumerOptions, MAX_FETCHED_OFFSETS } from "./consumer.ts";
import { PAYMENTS } from "./plan.ts";
import { type Attempt, HEARTBEAT, type SentBatch } from "./producer.ts";
import type { StoredLog } from "./stored-log.ts";

// Derives the findings that an audit must and may report from what the applications know and from the
// final logs. It uses neither the ledger nor any code of the audit. docs/internals/simulator.md gives
// the reason for each tolerance.

/** The applications' own records of a run, and the final contents of the cluster. */
export interface Truth {
  readonly logs: readonly StoredLog[];
  readonly producers: readonly {
    readonly name: string;
    readonly batches: readonly SentBatch[];
    /** Whether its acks or the cluster's configuration allow the loss of an acknowledged batch. */
    readonly mayLoseAcknowledged: boolean;
  }[];
  readonly transactions: readonly ClientTransaction[];
  readonly groups: readonly GroupTruth[];
  /** From when on no fault can have undone an offset commit or truncated a log. */
  readonly stableSinceMs: number;
  /** Whether every open transaction is past its timeout and the audit's grace period. */
  readonly areOpenTransactionsOverdue: boolean;
  /** Whether a transaction that has been open since the start of the run would be. */
  readonly mayOpenTransactionsBeOverdue: boolean;
}

/** One group's consumption of one partition. */
export interface GroupTruth extends Consumption {
  readonly options: ConsumerOptions;
  /** The offset that the coordinator has in the end, or -1. */
  readonly committedOffset: number;
}

/** A record that an audit must or may report. It must report no other. */
export interface Expectation {
  /** It must report the record as one of these kinds, at most. */
  readonly kinds: readonly [FindingKind, ...FindingKind[]];
  /** The result of `recordName`. */
  readonly record: string;
  readonly isRequired: boolean;
}

/**
 * Names a record in a finding: by its key if it is missing from the log, and otherwise by its offset.
 * `client` is the producer, consumer or group, and is empty for the records of transactions.
 */
export function recordName(partition: string, client: string, id: string | number): string {
  return `${partition} ${typeof id === "number" ? `offset ${id}` : id}${client && ` (${client})`}`;
}

export function expectationsOf(truth: Truth): Expectation[] {
  return truth.logs.flatMap((log) => {
    const isOwn = ({ partition }: SentBatch | GroupTruth): boolean =>
      partition.key === log.partition.key;
    const copies = committedCopiesIn(log);
    return [
      ...truth.producers.flatMap(({ name, batches, mayLoseAcknowledged }) => {
        const sent = { log, copies, name, batches: batches.filter(isOwn) };
        return [
          ...missingRecords(sent),
          ...(mayLoseAcknowledged ? resentRecords(sent) : []),
          ...duplicates(sent),
          ...overtakenRecords(sent),
        ];
      }),
      ...transactionalRecords(truth, log, copies),
      ...readableAborts(truth, log),
      ...openRecords(truth, log),
      ...truth.groups
        .filter(isOwn)
        .flatMap((group) => [
          ...vanishedReads(truth, log, group),
          ...abortedReads(log, group),
          ...passedRecords(truth, log, group),
        ]),
    ];
  });
}

/** The offsets at which a log has each key, in ascending order. */
type Copies = ReadonlyMap<string, readonly number[]>;

/** The batches that one producer sent to one partition. */
interface Sent {
  readonly log: StoredLog;
  readonly copies: Copies;
  readonly name: string;
  readonly batches: readonly SentBatch[];
}

function committedCopiesIn({ records }: StoredLog): Copies {
  const copies = new Map<string, number[]>();
  for (const { key, offset, state } of records.values()) {
    if (state === "committed" && key !== HEARTBEAT)
      copies.set(key, [...(copies.get(key) ?? []), offset]);
  }
  return copies;
}

function* missingRecords({ log, copies, name, batches }: Sent): Generator<Expectation> {
  for (const { keys, attempts, outcome } of batches) {
    // No audit can see a batch that never left its producer.
    if (attempts.length === 0) continue;
    const isRequired = attempts.some(({ isReceived }) => isReceived);
    // The broker may have sent an acknowledgement that never arrived, or that the producer ignored.
    const mayBeAcknowledged = (attempts.at(-1)?.error ?? "NONE") === "NONE";
    const givenUp = mayBeAcknowledged ? (["abandoned", "lost"] as const) : (["abandoned"] as const);
    const kinds = outcome === "given-up" ? givenUp : (["lost"] as const);
    for (const key of keys.filter((each) => each !== HEARTBEAT && !copies.has(each)))
      yield { kinds, record: recordName(log.partition.key, name, key), isRequired };
  }
}

/**
 * The records that were sent again because their broker died while it responded on their connection. The ledger may
 * have their acknowledgement. If that copy is lost, the retry looks like the work of a restarted application, which must
 * not hide the loss.
 */
function* resentRecords({ log, name, batches }: Sent): Generator<Expectation> {
  for (const { keys, attempts } of batches) {
    if (
      !attempts
        .slice(0, -1)
        .some(({ error, connection }) => error === null && connection.hasLostResponse)
    )
      continue;
    for (const key of keys)
      yield {
        kinds: ["lost"],
        record: recordName(log.partition.key, name, key),
        isRequired: false,
      };
  }
}

function* duplicates({ log, copies, name, batches }: Sent): Generator<Expectation> {
  for (const key of batches.flatMap(({ keys }) => keys)) {
    for (const offset of copies.get(key)?.slice(1) ?? []) {
      const record = recordName(log.partition.key, name, offset);
      yield { kinds: ["duplicated"], record, isRequired: true };
    }
  }
}

/** The records whose first copy is behind that of a record that the application sent later. */
function* overtakenRecords({ log, copies, name, batches }: Sent): Generator<Expectation> {
  const stored = batches.flatMap(({ keys, attempts }) => {
    const offsets = keys.flatMap((key) => copies.get(key)?.[0] ?? []);
    return offsets.length === 0 ? [] : { offsets, attempts, offset: Math.min(...offsets) };
  });
  for (const [index, { offsets, attempts, offset }] of stored.entries()) {
    const overtakers = stored.slice(index + 1).filter((later) => later.offset < offset);
    const seemsOvertaken = stored
      .slice(0, index)
      .some((earlier) => earlier.offset < offset && seemsSentLater(earlier.attempts, attempts));
    if (overtakers.length === 0 && !seemsOvertaken) continue;
    const isRequired = overtakers.some((later) => wereReadInOrder(attempts[0], later.attempts[0]));
    for (const each of offsets)
      yield { kinds: ["reordered"], record: recordName(log.partition.key, name, each), isRequired };
  }
}

/**
 * Whether a broker may have first seen the `earlier` batch behind a failed attempt of the `later` one,
 * on the same connection, because the attempts before that never arrived, or failed before they were written.
 */
function seemsSentLater(earlier: readonly Attempt[], later: readonly Attempt[]): boolean {
  return earlier.some(
    ({ connection, order }, at) =>
      earlier.slice(0, at).every(({ isReceived }) => !isReceived) &&
      later.slice(0, -1).some((failed) => failed.connection === connection && failed.order < order),
  );
}

/** Whether a broker has read two attempts from one connection, `earlier` first. */
function wereReadInOrder(earlier?: Attempt, later?: Attempt): boolean {
  if (earlier?.isReceived !== true || later?.isReceived !== true) return false;
  return earlier.connection === later.connection && earlier.order < later.order;
}

function* transactionalRecords(
  { transactions }: Truth,
  { partition, records }: StoredLog,
  copies: Copies,
): Generator<Expectation> {
  if (partition.topic !== PAYMENTS.name) return;
  const nameOf = (id: string | number): string => recordName(partition.key, "", id);
  const open = [...records.values()].filter(({ state }) => state === "open");
  for (const { id, transaction } of transactions.flatMap(({ writes }) => writes)) {
    const { state } = transaction;
    const isMissing = !copies.has(id) && !open.some(({ key }) => key === id);
    // While it is "committing", the coordinator may have sent an acknowledgement that never arrived.
    if (isMissing && (state === "committed" || state === "committing"))
      yield { kinds: ["lost"], record: nameOf(id), isRequired: state === "committed" };
    for (const offset of copies.get(id)?.slice(1) ?? [])
      yield { kinds: ["duplicated"], record: nameOf(offset), isRequired: true };
  }
}

/** The committed records of transactions that were to be aborted. The history does not say whether the abort was acknowledged. */
function* readableAborts(truth: Truth, { partition, records }: StoredLog): Generator<Expectation> {
  const aborted = abortedIdsOf(truth);
  for (const { offset, key, state } of records.values()) {
    const record = recordName(partition.key, "", offset);
    if (state === "committed" && aborted.has(key))
      yield { kinds: ["aborted-read"], record, isRequired: false };
  }
}

function abortedIdsOf({ transactions }: Truth): Set<string> {
  const aborting = transactions.filter(({ state }) => state === "aborting");
  return new Set(aborting.flatMap(({ writes }) => writes.map(({ id }) => id)));
}

function* openRecords(truth: Truth, { partition, records }: StoredLog): Generator<Expectation> {
  if (!truth.mayOpenTransactionsBeOverdue) return;
  const isRequired = truth.areOpenTransactionsOverdue;
  for (const { offset, state } of records.values()) {
    const record = recordName(partition.key, "", offset);
    if (state === "open") yield { kinds: ["hanging-transaction"], record, isRequired };
  }
}

function* vanishedReads(truth: Truth, log: StoredLog, group: GroupTruth): Generator<Expectation> {
  const kinds = ["read-then-lost"] as const;
  const nameOf = (offset: number): string =>
    recordName(log.partition.key, group.options.name, offset);
  // The log need not keep the records of a transaction whose commit was not acknowledged.
  const unpromised = truth.transactions.filter(({ state }) => state !== "committed");
  const excused = new Set(unpromised.flatMap(({ writes }) => writes.map(({ id }) => id)));
  for (const { offset, key } of group.received) {
    if (log.records.get(offset)?.key !== key)
      yield { kinds, record: nameOf(offset), isRequired: !excused.has(key) };
  }
  for (const offset of possiblyDelivered(group))
    yield { kinds, record: nameOf(offset), isRequired: false };
}

function* abortedReads(log: StoredLog, group: GroupTruth): Generator<Expectation> {
  if (group.options.isReadCommitted) return;
  const received = receivedFrom(log, group);
  const possible = possiblyDelivered(group);
  for (const { offset, state } of log.records.values()) {
    if (state !== "aborted" || !(received.has(offset) || possible.has(offset))) continue;
    const record = recordName(log.partition.key, group.options.name, offset);
    yield { kinds: ["aborted-read"], record, isRequired: received.has(offset) };
  }
}

/** The records that a group will never read again, and has not received. */
function* passedRecords(truth: Truth, log: StoredLog, group: GroupTruth): Generator<Expectation> {
  const { options, lastCommit, committedOffset } = group;
  const received = receivedFrom(log, group);
  const possible = possiblyDelivered(group);
  const isStable = lastCommit !== null && lastCommit.sentMs >= truth.stableSinceMs;
  const looksLikeAdmin =
    !options.isMember && !options.commitsInTransaction && !group.hasFetchedBatch;
  const aborted = abortedIdsOf(truth);
  const isOwed = (offset: number, key: string) => !possible.has(offset) && !aborted.has(key);
  for (const { offset, key, state } of log.records.values()) {
    if (state !== "committed" || offset >= committedOffset) continue;
    const record = recordName(log.partition.key, options.name, offset);
    const isRequired = isStable && !looksLikeAdmin && offset < lastCommit.offset;
    if (received.has(offset)) continue;
    yield { kinds: ["skipped"], record, isRequired: isRequired && isOwed(offset, key) };
  }
}

/** Returns the offsets at which a group has received the record that the final log has. */
function receivedFrom({ records }: StoredLog, { received }: GroupTruth): Set<number> {
  return new Set(
    received.flatMap(({ offset, key }) => (records.get(offset)?.key === key ? offset : [])),
  );
}

/** Returns the offsets that a broker may have sent in Fetch responses that never arrived. */
function possiblyDelivered({ unansweredFetches }: GroupTruth): Set<number> {
  return new Set(
    unansweredFetches.flatMap((first) =>
      Array.from({ length: MAX_FETCHED_OFFSETS }, (_, index) => first + index),
    ),
  );
}
