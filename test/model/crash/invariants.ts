import type { ExpectedLog, History, KnownBatch } from "./history.ts";
import type { FoundLog, Outcome } from "./probe.ts";

/**
 * Compares a recovery outcome with the history before the crash. Returns the violations as
 * "invariant-name: description" (see docs/internals/durability-rules.md).
 *
 * After a process crash everything written must survive (rule `write-before-ack`); after a power
 * loss, everything fsynced.
 */
export function violationsOf(
  history: History,
  outcome: Outcome,
  crash: "process" | "power",
): string[] {
  return [
    ...outcome.violations,
    ...history.retries.map(
      (what) => `no-ack-after-io-error: a failed disk call was retried: ${what}`,
    ),
    ...[...history.logs.values()].flatMap((log) => logViolations(log, outcome, crash)),
    ...unknownLogs(history, outcome),
    ...cleanStopViolations(history, outcome),
    ...metadataViolations(history, outcome),
  ];
}

function logViolations(log: ExpectedLog, outcome: Outcome, crash: "process" | "power"): string[] {
  const found = outcome.logs.get(log.id.topicId);
  // Written data must be in the page cache, not in a buffer of the crashed process.
  const { id, surviving, safeLoss } =
    crash === "process"
      ? { id: "acked-is-written", surviving: log.writtenEnd, safeLoss: 0 }
      : {
          id: "recovery-keeps-fsynced",
          surviving: log.durableEnd,
          safeLoss: log.flushMessages - 1,
        };
  const withLogKey = (text: string): string => `${text} (${log.key})`;
  if (log.status === "deleted") {
    return found === undefined
      ? []
      : [withLogKey("atomic-segment-changes: a deleted topic has reappeared")];
  }
  if (found === undefined) {
    const isMissed = log.status === "live" && surviving > log.startMust;
    return isMissed
      ? [withLogKey(`${id}: the log is gone, but offsets below ${surviving} had to survive`)]
      : [];
  }
  if (log.status === "deleting") return contentViolations(log, found).map(withLogKey);
  const violations: string[] = [];
  if (found.endOffset < surviving) {
    violations.push(
      `${id}: the log ends at ${found.endOffset}, but offsets below ${surviving} had to survive`,
    );
  }
  if (found.endOffset + safeLoss < log.safeEnd) {
    violations.push(
      `acked-is-fsynced: the log ends at ${found.endOffset}, but offsets below ${log.safeEnd} could be acknowledged`,
    );
  }
  if (found.flushedEnd !== found.endOffset) {
    violations.push(
      `acked-is-fsynced: the log ends at ${found.endOffset}, but is flushed only up to ${found.flushedEnd}`,
    );
  }
  if (found.startOffset < log.startMust) {
    violations.push(
      `atomic-segment-changes: deleted records from ${found.startOffset} to ${log.startMust} have reappeared`,
    );
  }
  if (found.startOffset > log.startMay && found.startOffset !== log.restartOffset) {
    violations.push(
      `delete-only-committed: the log starts at ${found.startOffset}, but at most ${log.startMay} was allowed`,
    );
  }
  return [
    ...violations,
    ...moveViolations(log, found, outcome),
    ...contentViolations(log, found),
  ].map(withLogKey);
}

/**
 * Checks that a log directory move in progress is restarted and that a completed one stays
 * complete.
 */
function moveViolations(
  { movedTo, movingTo }: ExpectedLog,
  found: FoundLog,
  { moves }: Outcome,
): string[] {
  const violations: string[] = [];
  if (movedTo !== null && found.path !== movedTo) {
    violations.push(
      `atomic-segment-changes: the log was moved to ${movedTo}, but is in ${found.path}`,
    );
  }
  if (movingTo !== null && !moves.some(({ path }) => path === movingTo)) {
    violations.push(`atomic-segment-changes: the move to ${movingTo} had begun, but was forgotten`);
  }
  return violations;
}

/**
 * Checks that the recovered log holds exactly the appended batches, in order, and ends at a batch
 * boundary.
 */
function contentViolations(log: ExpectedLog, found: FoundLog): string[] {
  const violations: string[] = [];
  let endOffset = -1;
  for (const batch of found.batches) {
    if (batch.offset < endOffset)
      violations.push(`offsets-increase: offset ${batch.offset} appears twice`);
    endOffset = batch.endOffset;
  }
  const isRejected = ({ offset }: KnownBatch): boolean =>
    offset === log.corruptOffset && !found.batches.some((batch) => batch.offset === offset);
  const expected = log.batches.filter((batch) => isWithin(batch, found) && !isRejected(batch));
  const isFullyTruncated = found.batches.length === 0 && found.endOffset === log.restartOffset;
  const isBoundary =
    isFullyTruncated ||
    found.endOffset === found.startOffset ||
    log.batches.some((batch) => batch.endOffset === found.endOffset);
  if (!isBoundary)
    violations.push(
      `recovery-yields-prefix: the log ends at ${found.endOffset}, which is not a batch boundary`,
    );
  if (isFullyTruncated) return violations;
  if (log.compacts) return [...violations, ...compactionViolations(expected, found)];
  const count = Math.max(expected.length, found.batches.length);
  for (let index = 0; index < count; index += 1) {
    if (expected[index]?.digest === found.batches[index]?.digest) continue;
    const offset = expected[index]?.offset ?? found.batches[index]?.offset;
    violations.push(`recovery-yields-prefix: offset ${offset} differs from what was appended`);
    break;
  }
  return violations;
}

/**
 * Checks that every record of a compacted log is at its original offset, and that a missing record
 * was superseded, a tombstone, or aborted (invariant `compaction-keeps-latest`).
 */
function compactionViolations(expected: readonly KnownBatch[], found: FoundLog): string[] {
  const stored = new Map(
    found.batches.flatMap(({ records }) => records.map((record) => [record.offset, record])),
  );
  const lastOffsets = new Map<string, number>();
  const kept = expected.filter(({ isControl, isAborted }) => !isControl && !isAborted);
  for (const { records } of kept)
    for (const { key, offset } of records) lastOffsets.set(key, offset);
  const violations: string[] = [];
  for (const { records } of kept) {
    for (const record of records) {
      const other = stored.get(record.offset);
      const isOld = lastOffsets.get(record.key) !== record.offset || record.value === null;
      const isBelow = record.offset < found.startOffset;
      if (other === undefined && !isOld && !isBelow) {
        violations.push(
          `compaction-keeps-latest: offset ${record.offset}, the latest record of key ${record.key}, is gone`,
        );
      }
      if (other !== undefined && (other.key !== record.key || other.value !== record.value)) {
        violations.push(
          `compaction-keeps-latest: offset ${record.offset} holds a different record`,
        );
      }
    }
  }
  const known = new Set(expected.flatMap(({ records }) => records.map(({ offset }) => offset)));
  for (const offset of stored.keys()) {
    if (!known.has(offset))
      violations.push(`compaction-keeps-latest: offset ${offset} was never appended`);
  }
  return violations;
}

function isWithin(batch: KnownBatch, found: FoundLog): boolean {
  return batch.endOffset > found.startOffset && batch.offset < found.endOffset;
}

function unknownLogs({ logs }: History, outcome: Outcome): string[] {
  return [...outcome.logs]
    .filter(([topicId]) => !logs.has(topicId))
    .map(([, { key }]) => `atomic-segment-changes: the log ${key} was never created`);
}

/**
 * Checks that the clean shutdown marker exists after a clean shutdown and is gone after the next
 * start (rule `restart-fencing`).
 */
function cleanStopViolations({ cleanEpochs }: History, { cleanEpoch }: Outcome): string[] {
  if (cleanEpochs.includes(cleanEpoch)) return [];
  return [
    `restart-fencing: expected the clean shutdown epoch ${cleanEpochs.join(" or ")}, but found ${cleanEpoch}`,
  ];
}

/**
 * Checks that the metadata log keeps all committed batches in order and that no leader epoch is
 * reused.
 */
function metadataViolations(history: History, { metadata }: Outcome): string[] {
  if (metadata === null) return [];
  const violations: string[] = [];
  if (metadata.leaderEpoch <= history.ledEpoch) {
    violations.push(`epoch-monotonic: leader epoch ${metadata.leaderEpoch} is reused`);
  }
  if (metadata.notedEnd < history.metadataNotedEnd) {
    violations.push(
      `repair-from-replica: the recorded durable offset is ${metadata.notedEnd}, but was ${history.metadataNotedEnd}`,
    );
  }
  const { batches } = metadata;
  for (const [index, known] of history.metadata.entries()) {
    const found = batches[index];
    if (found === undefined) {
      if (known.baseOffset < history.committedEnd) {
        violations.push(
          `metadata-always-fsynced: the committed batch at ${known.baseOffset} is gone`,
        );
      }
      break;
    }
    if (found.baseOffset !== known.baseOffset || found.values.join() !== known.values.join()) {
      violations.push(`state-machine-safety: offset ${known.baseOffset} holds a different batch`);
      break;
    }
  }
  if (batches.length > history.metadata.length)
    violations.push("state-machine-safety: the log has more batches than were proposed");
  return violations;
}
