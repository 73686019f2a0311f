import { KeyLog, type DataEntry, type Observation, type Step, type Version } from "./key-log.ts";
import {
  isDataOperation,
  type AssignOperation,
  type CrashOperation,
  type DataOperation,
  type KeyRetention,
  type Operation,
  type Poll,
  type Send,
} from "./operation.ts";

/** An operation that neither sends nor polls. */
export interface OtherEntry {
  readonly index: number;
  readonly operation: AssignOperation | CrashOperation;
}

export type Entry = DataEntry | OtherEntry;

/** A history indexed by time and by key, with the version order of each key. */
export class IndexedHistory {
  /** All operations, sorted by end time. */
  readonly entries: readonly Entry[];
  readonly dataEntries: readonly DataEntry[];
  readonly logs = new Map<string, KeyLog>();
  readonly #retention: ReadonlyMap<string, KeyRetention>;

  constructor(operations: readonly Operation[], retention: ReadonlyMap<string, KeyRetention>) {
    this.#retention = retention;
    const ended = [...operations].sort((a, b) => a.endedMs - b.endedMs);
    this.entries = ended.map((operation, index) =>
      isDataOperation(operation) ? this.#index(operation, index) : { operation, index },
    );
    this.dataEntries = this.entries.filter(isDataEntry);
    for (const entry of this.dataEntries) confirmSends(entry);
    for (const log of this.logs.values()) log.finish();
  }

  #index(operation: DataOperation, index: number): DataEntry {
    const steps: Step[] = [];
    const entry: DataEntry = { index, operation, steps };
    for (const step of operation.steps) {
      steps.push(
        step.kind === "send" ? this.#indexSend(step, entry) : this.#indexPoll(step, entry),
      );
    }
    return entry;
  }

  #indexSend({ key, value, offset, recordKey, digest }: Send, entry: DataEntry): Step {
    const { operation } = entry;
    const version = this.#log(key).version(value);
    version.firstAttempt ??= entry;
    version.recordKey ??= recordKey ?? null;
    version.digest ??= digest ?? null;
    if (operation.outcome !== "fail") {
      version.liveAttempts += 1;
      version.writer = version.liveAttempts === 1 ? entry : null;
      if (operation.outcome === "ok") version.ackedBy ??= entry;
      const isIdempotent = operation.kind === "poll" || operation.idempotent !== false;
      version.isIdempotent &&= isIdempotent;
    }
    return { kind: "send", version, offset };
  }

  /**
   * Indexes a poll. Its records count even if the enclosing operation failed, because the broker
   * did return them.
   */
  #indexPoll({ key, records }: Poll, entry: DataEntry): Step {
    const log = this.#log(key);
    const isCommitted = isCommittedRead(entry);
    const observations: Observation[] = [];
    for (const { offset, value } of records) {
      const version = log.version(value);
      version.reader ??= entry;
      if (isCommitted) version.committedReader ??= entry;
      observations.push(log.observe(version, offset, entry));
      if (offset > (log.maxPolled?.offset ?? -1)) log.maxPolled = { offset, entry };
    }
    return { kind: "poll", log, observations };
  }

  #log(key: string): KeyLog {
    let log = this.logs.get(key);
    if (log === undefined) {
      log = new KeyLog(key, this.#retention.get(key) ?? {});
      this.logs.set(key, log);
    }
    return log;
  }
}

export function isDataEntry(entry: Entry): entry is DataEntry {
  return "steps" in entry;
}

export function isCommittedRead({ operation }: DataEntry): boolean {
  return operation.kind === "send" || operation.isolation !== "read_uncommitted";
}

/**
 * Marks the entry's sends that certainly took effect as written, and records the offsets of those
 * known to be in the log.
 */
function confirmSends(entry: DataEntry): void {
  const { outcome, kind } = entry.operation;
  const tookEffect = outcome === "ok" || (outcome === "info" && isCommitted(entry));
  for (const step of entry.steps) {
    if (step.kind !== "send") continue;
    const { version, offset } = step;
    if (tookEffect) version.writtenBy ??= entry;
    const isStored = tookEffect || (kind === "send" && wasPolled(version, entry));
    if (offset !== undefined && isStored) version.log.observe(version, offset, entry);
  }
}

/**
 * Whether this entry's send was polled. Never true for a non-idempotent producer: the polled record
 * may be another copy.
 */
function wasPolled({ writer, isIdempotent, reader }: Version, entry: DataEntry): boolean {
  return writer === entry && isIdempotent && reader !== null;
}

/**
 * Whether the entry is a transaction that must have committed, because a read_committed consumer
 * polled one of its writes.
 */
function isCommitted(entry: DataEntry): boolean {
  if (entry.operation.kind !== "txn") return false;
  const writes = (version: Version): boolean =>
    version.writer === entry && version.committedReader !== null;
  return entry.steps.some((step) => step.kind === "send" && writes(step.version));
}
