import { isCommittedRead, type IndexedHistory } from "./indexed-history.ts";
import { atOffset, mustBeVisible, type DataEntry, type KeyLog, type Version } from "./key-log.ts";
import type { DataOperation } from "./operation.ts";
import { MAX_SHOWN, type OffsetCase, type ProducerCase, type ValueCase } from "./report.ts";

/** Finds `inconsistent-offsets`: different values were observed at the same offset. */
export function* inconsistentOffsets({ logs }: IndexedHistory): Generator<OffsetCase> {
  for (const { key, slots } of logs.values()) {
    for (const slot of slots) {
      if (slot.isUnique) continue;
      const observations = [...atOffset(slot)].slice(0, MAX_SHOWN);
      yield {
        type: "inconsistent-offsets",
        isTolerated: false,
        key,
        offset: slot.offset,
        values: observations.map(({ version }) => version.value),
        operations: observations.map(({ entry }) => entry.operation),
      };
    }
  }
}

/**
 * Finds the anomalies that concern a single value: duplicate, phantom, aborted, lost and unseen
 * records.
 */
export function* valueErrors({ logs }: IndexedHistory): Generator<ValueCase> {
  for (const log of logs.values()) {
    for (const version of log.versions.values()) {
      yield* duplicate(version);
      yield* readError(version);
      yield* missing(log, version);
    }
  }
}

function* duplicate(version: Version): Generator<ValueCase> {
  if (version.observations.length < 2) return;
  const entries = new Set(version.observations.slice(0, MAX_SHOWN).map(({ entry }) => entry));
  yield valueCase("duplicate", version, [...entries], !version.isIdempotent);
}

/**
 * Finds `no-phantom-records` (a polled value was never sent to this key) and `G1a` (a polled
 * value's send was rejected or aborted).
 */
function* readError(version: Version): Generator<ValueCase> {
  const { firstAttempt, reader } = version;
  if (reader === null) return;
  if (firstAttempt === null) yield valueCase("no-phantom-records", version, [reader]);
  else if (version.isRejected) {
    const proof = version.committedReader ?? reader;
    const isTolerated = !isCommittedRead(proof) && firstAttempt.operation.kind === "txn";
    yield valueCase("G1a", version, [firstAttempt, proof], isTolerated);
  }
}

/**
 * Finds `lost-write` (consumers polled past a written value) and `unseen` (an acknowledged value
 * was never polled).
 */
function* missing({ maxPolled }: KeyLog, version: Version): Generator<ValueCase> {
  if (version.reader !== null || version.writtenBy === null || mayBeDeleted(version)) return;
  const last = lastOffset(version);
  if (last !== null && maxPolled !== null && last <= maxPolled.offset) {
    yield valueCase("lost-write", version, [version.writtenBy, maxPolled.entry]);
  }
  if (version.ackedBy !== null) yield valueCase("unseen", version, [version.ackedBy]);
}

/**
 * Finds `lost-write` where a record that was polled earlier is missing from the final read. Without
 * this check, the loss of a log's tail goes unnoticed once its records have been polled.
 */
export function* missingFromFinalRead(
  { logs, dataEntries }: IndexedHistory,
  finalReader: string,
): Generator<ValueCase> {
  const observations = dataEntries
    .filter(({ operation }) => operation.process === finalReader)
    .flatMap(({ steps }) =>
      steps.flatMap((step) => (step.kind === "poll" ? step.observations : [])),
    );
  const found = new Set(observations.map(({ version }) => version));
  for (const log of logs.values()) {
    for (const version of log.versions.values()) {
      if (version.reader === null || found.has(version)) continue;
      if (mustBeVisible(version) && !mayBeDeleted(version)) {
        yield valueCase("lost-write", version, [version.reader]);
      }
    }
  }
}

/**
 * Finds `records-unaltered` violations: a poll returned a record whose bytes differ from those
 * sent.
 */
export function* alteredRecords({ logs, dataEntries }: IndexedHistory): Generator<ValueCase> {
  for (const entry of dataEntries) {
    for (const step of entry.operation.steps) {
      if (step.kind !== "poll") continue;
      for (const { value, digest } of step.records) {
        const version = logs.get(step.key)?.versions.get(value);
        if (version === undefined || version.digest === null || digest === undefined) continue;
        if (digest !== version.digest) yield valueCase("records-unaltered", version, [entry]);
      }
    }
  }
}

/**
 * Finds `unique-producer-ids` violations: two processes sent with the same producer id and epoch.
 * Reports one case per additional process.
 */
export function* reusedProducerIds({ dataEntries }: IndexedHistory): Generator<ProducerCase> {
  /** By producer id and epoch: the first send of each process that used them. */
  const users = new Map<string, DataOperation[]>();
  for (const { operation } of dataEntries) {
    if (operation.kind === "poll" || operation.producer === undefined) continue;
    const { producerId, producerEpoch } = operation.producer;
    const key = `${producerId}/${producerEpoch}`;
    const earlier = users.get(key) ?? [];
    if (earlier.some(({ process }) => process === operation.process)) continue;
    users.set(key, [...earlier, operation]);
    const [first] = earlier;
    if (first === undefined) continue;
    const operations = [first, operation];
    yield {
      type: "unique-producer-ids",
      isTolerated: false,
      producerId,
      producerEpoch,
      operations,
    };
  }
}

function mayBeDeleted(version: Version): boolean {
  return version.log.mayBeDeleted(version, lastOffset(version));
}

function lastOffset({ observations }: Version): number | null {
  return observations.length === 0
    ? null
    : observations.reduce((max, s) => Math.max(max, s.offset), -1);
}

/** Finds `precommitted-read`: a transaction polled its own send before it committed. */
export function* precommittedReads({ dataEntries }: IndexedHistory): Generator<ValueCase> {
  for (const entry of dataEntries) {
    const own = new Set<Version>();
    for (const step of entry.steps) if (step.kind === "send") own.add(step.version);
    if (own.size === 0) continue;
    for (const step of entry.steps) {
      if (step.kind !== "poll") continue;
      for (const { version } of step.observations) {
        if (!own.delete(version)) continue;
        yield valueCase("precommitted-read", version, [entry], !isCommittedRead(entry));
      }
    }
  }
}

function valueCase(
  type: ValueCase["type"],
  version: Version,
  entries: readonly DataEntry[],
  isTolerated = false,
): ValueCase {
  const { log, value, observations } = version;
  const offsets = observations.slice(0, MAX_SHOWN).map(({ offset }) => offset);
  const operations = entries.map(({ operation }) => operation);
  return { type, isTolerated, key: log.key, value, offsets, operations };
}
