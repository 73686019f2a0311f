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
    ...history.retries.map((what) => `S8: it had failed, and was made again: ${what}`),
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
      ? { id: "S7", surviving: log.writtenEnd, safeLoss: 0 }
      : { id: "S4", surviving: log.durableEnd, safeLoss: log.flushMessages - 1 };
  const withLogKey = (text: string): string => `${text} (${log.key})`;
  if (log.life === "deleted") {
    return found === undefined ? [] : [withLogKey("S15: a deleted topic is back")];
  }
  if (found === undefined) {
    const isMissed = log.life === "live" && surviving > log.startMust;
    return isMissed ? [withLogKey(`${id}: the log is gone, and ${surviving} had to survive`)] : [];
  }
  if (log.life === "deleting") return contentViolations(log, found).map(withLogKey);
  const violations: string[] = [];
  if (found.endOffset < surviving) {
    violations.push(`${id}: it ends at ${found.endOffset}, and ${surviving} had to survive`);
  }
  if (found.endOffset + safeLoss < log.safeEnd) {
    violations.push(`S5: it ends at ${found.endOffset}, and ${log.safeEnd} counted as safe`);
  }
  if (found.flushedEnd !== found.endOffset) {
    violations.push(`S5: it ends at ${found.endOffset}, flushed up to ${found.flushedEnd}`);
  }
  if (found.startOffset < log.startMust) {
    violations.push(`S15: records from ${found.startOffset} to ${log.startMust} are back`);
  }
  if (found.startOffset > log.startMay && found.startOffset !== log.restartOffset) {
    violations.push(`S13: it starts at ${found.startOffset}, at most ${log.startMay} was allowed`);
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
    violations.push(`S15: it was moved to ${movedTo}, and lies in ${found.path}`);
  }
  if (movingTo !== null && !moves.some(({ path }) => path === movingTo)) {
    violations.push(`S15: the move to ${movingTo} had begun, and is forgotten`);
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
    if (batch.offset < endOffset) violations.push(`S1: offset ${batch.offset} comes twice`);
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
  if (!isBoundary) violations.push(`S3: no batch ends at ${found.endOffset}, where the log does`);
  if (isFullyTruncated) return violations;
  if (log.compacts) return [...violations, ...compactionViolations(expected, found)];
  const count = Math.max(expected.length, found.batches.length);
  for (let index = 0; index < count; index += 1) {
    if (expected[index]?.digest === found.batches[index]?.digest) continue;
    const offset = expected[index]?.offset ?? found.batches[index]?.offset;
    violations.push(`S3: offset ${offset} does not hold what was appended there`);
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
        violations.push(`S14: offset ${record.offset}, the last of key ${record.key}, is gone`);
      }
      if (other !== undefined && (other.key !== record.key || other.value !== record.value)) {
        violations.push(`S14: offset ${record.offset} holds another record`);
      }
    }
  }
  const known = new Set(expected.flatMap(({ records }) => records.map(({ offset }) => offset)));
  for (const offset of stored.keys()) {
    if (!known.has(offset)) violations.push(`S14: nobody has appended offset ${offset}`);
  }
  return violations;
}

function isWithin(batch: KnownBatch, found: FoundLog): boolean {
  return batch.endOffset > found.startOffset && batch.offset < found.endOffset;
}

function unknownLogs({ logs }: History, outcome: Outcome): string[] {
  return [...outcome.logs]
    .filter(([topicId]) => !logs.has(topicId))
    .map(([, { key }]) => `S15: nobody has made the log ${key}`);
}

/**
 * Checks that the clean shutdown marker exists after a clean shutdown and is gone after the next
 * start (rule `restart-fencing`).
 */
function cleanStopViolations({ cleanEpochs }: History, { cleanEpoch }: Outcome): string[] {
  if (cleanEpochs.includes(cleanEpoch)) return [];
  return [`R5: the stop before was ${cleanEpochs.join(" or ")}, and is taken for ${cleanEpoch}`];
}

/**
 * Checks that the metadata log keeps all committed batches in order and that no leader epoch is
 * reused.
 */
function metadataViolations(history: History, { metadata }: Outcome): string[] {
  if (metadata === null) return [];
  const violations: string[] = [];
  if (metadata.leaderEpoch <= history.ledEpoch) {
    violations.push(`K7: epoch ${metadata.leaderEpoch} is led in again`);
  }
  if (metadata.notedEnd < history.metadataNotedEnd) {
    violations.push(
      `R10: ${metadata.notedEnd} is noted as durable, ${history.metadataNotedEnd} was`,
    );
  }
  const { batches } = metadata;
  for (const [index, known] of history.metadata.entries()) {
    const found = batches[index];
    if (found === undefined) {
      if (known.baseOffset < history.committedEnd) {
        violations.push(`R12: what was committed at ${known.baseOffset} is gone`);
      }
      break;
    }
    if (found.baseOffset !== known.baseOffset || found.values.join() !== known.values.join()) {
      violations.push(`K5: offset ${known.baseOffset} holds something else`);
      break;
    }
  }
  if (batches.length > history.metadata.length)
    violations.push("K5: there is more than was proposed");
  return violations;
}
