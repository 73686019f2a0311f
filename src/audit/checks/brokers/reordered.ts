import type { CodedDoubt } from "../findings/doubt.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { faultBehindFailure } from "../findings/failure-cause.ts";
import type { SuspectPass } from "../findings/check.ts";
import type { Explanation, Findings } from "../findings/findings.ts";
import { attemptBehind, type RecordHistory } from "../evidence/histories.ts";
import type { LogIndex } from "../evidence/log-index.ts";
import type { Send } from "../evidence/sends.ts";
import { clientFix, generalFix } from "../findings/fix.ts";

/** The first position of a record in the partition to which it was first sent. */
interface StoredRecord {
  readonly log: LogIndex;
  readonly offset: number;
  readonly first: Send;
  /** The send that stored it. If several failed and any of them can have, it is the first of those. */
  readonly stored: Send;
  /** Whether `first` failed and the record was sent again. */
  readonly isRetried: boolean;
}

/**
 * Finds the records that a retry stored behind records that the same producer sent later. Producers
 * may share a client id, so only a shared connection shows that two records have the same producer.
 */
export function findReordered(
  evidence: Evidence,
  { histories, neighbors }: SuspectPass,
  findings: Findings,
): void {
  // If the ledger is incomplete, a record that seems to be sent later may be the retry of an unrecorded attempt, so report
  // nothing.
  if (evidence.source.hasMissingEvents) return;
  const records = [
    ...histories.single.flatMap(storedRecordOf),
    ...neighbors.flatMap((send) => {
      const log = evidence.logs.of(send);
      const isStored = log?.slotAt(send.baseOffset) === "committed";
      return isStored
        ? [{ log, offset: send.baseOffset, first: send, stored: send, isRetried: false }]
        : [];
    }),
  ];
  const pipelines = new Map<string, StoredRecord[]>();
  for (const record of records) {
    const { log, first, stored } = record;
    for (const connectionId of new Set([first.connectionId, stored.connectionId])) {
      pipelines
        .getOrInsertComputed(`${connectionId}/${log.topicId}/${log.partition}`, () => [])
        .push(record);
    }
  }
  for (const { log, offset, first } of new Set(
    [...pipelines.values()].flatMap((pipeline) => overtakenIn(evidence, pipeline)),
  )) {
    const tally = findings.tally({
      kind: "reordered",
      severity: "warning",
      log,
      clientId: first.clientId,
      group: null,
      explanation: explain(evidence, first),
    });
    tally.addStored([{ first: offset, last: offset }], first.arrivalMs);
  }
}

/**
 * Returns why `findReordered` may have missed records. It knows the order of sending only from first attempts,
 * and an attempt that went to a node that was down or paused is not in the ledger.
 */
export function doubtOrder({ producers, cluster, logs }: Evidence): CodedDoubt[] {
  const topics = producers
    .all()
    .filter(
      ({ hasUnsequencedPipeline, firstSendMs, lastSendMs, topicId, partitions }) =>
        hasUnsequencedPipeline &&
        (cluster.mayHaveMissedRequest(firstSendMs, lastSendMs) ||
          [...partitions].some((partition) => logs.of({ topicId, partition })?.isWhole() !== true)),
    )
    .map(({ topic }) => topic);
  if (topics.length === 0) return [];
  return [
    {
      code: "ambiguous-retries",
      areRecordsEqual: false,
      kinds: ["reordered"],
      topics: [...new Set(topics)].sort(),
    },
  ];
}

function storedRecordOf(history: RecordHistory): StoredRecord[] {
  const first = history.attempts[0]?.send;
  // After an abort, the application may send a transaction's records in any other order.
  if (first === undefined || first.transactionalId !== null) return [];
  const copy = history.copies.find(
    ({ log }) => log.topicId === first.topicId && log.partition === first.partition,
  );
  // Retention or compaction may have removed an earlier copy that was in order.
  if (copy === undefined || !copy.log.isWhole() || copy.log.slotAt(copy.offset) !== "committed")
    return [];
  const stored = attemptBehind(history, copy)?.send;
  const isRetried = first.hasRequestFailed && history.attempts.length > 1;
  return stored === undefined ? [] : [{ first, stored, isRetried, ...copy }];
}

/** Returns the retried records of one connection and partition that a later batch has overtaken. */
function overtakenIn(evidence: Evidence, pipeline: StoredRecord[]): StoredRecord[] {
  // Most recently sent first. Within one send the offsets descend, so its records overtake no other.
  pipeline.sort(
    (a, b) =>
      b.first.arrivalMs - a.first.arrivalMs ||
      b.first.requestId - a.first.requestId ||
      b.offset - a.offset,
  );
  const overtaken: StoredRecord[] = [];
  // Of the records so far, the one with the min offset: overall, and by the connection of `first`.
  let lowest: StoredRecord | undefined;
  const lowestByConnection = new Map<string, StoredRecord>();
  for (const record of pipeline) {
    const { connectionId } = record.first;
    const lowestOnConnection = lowestByConnection.get(connectionId);
    const candidates = [lowest, lowestOnConnection];
    if (record.isRetried && candidates.some((each) => each && overtakes(evidence, each, record)))
      overtaken.push(record);
    if (record.offset < (lowest?.offset ?? Infinity)) lowest = record;
    if (record.offset < (lowestOnConnection?.offset ?? Infinity))
      lowestByConnection.set(connectionId, record);
  }
  return overtaken;
}

/**
 * Whether `later` was sent after `retried`, but is stored before it. Its later arrival alone does not prove that: an
 * earlier attempt to send it may never have reached a broker.
 */
function overtakes({ cluster }: Evidence, later: StoredRecord, retried: StoredRecord): boolean {
  if (later.offset >= retried.offset || later.stored === retried.stored) return false;
  const a = later.first;
  const b = retried.first;
  const isSameProducer = a.producerId === b.producerId && a.producerEpoch === b.producerEpoch;
  if (isSameProducer && a.baseSequence < b.baseSequence) return false;
  return (
    a.connectionId === b.connectionId || !cluster.mayHaveMissedRequest(b.arrivalMs, b.arrivalMs)
  );
}

function explain(evidence: Evidence, first: Send): Explanation {
  const isIdempotent = first.producerId >= 0;
  const canChange = !isIdempotent && evidence.clients.libraryOf(first.clientId) !== "kafka-go";
  return {
    fault: faultBehindFailure(evidence, first),
    cause: { code: "overtaken-retry", error: first.error, isIdempotent },
    fix: canChange
      ? clientFix(evidence, first.clientId, ["idempotence"])
      : generalFix("keep-order"),
  };
}
