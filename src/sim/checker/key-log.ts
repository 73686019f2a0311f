import { assert } from "../../base/assert.ts";
import type { DataOperation, KeyRetention } from "./operation.ts";
import { MAX_SHOWN } from "./report.ts";

/**
 * A send, poll or transaction, with its steps resolved to the versions and logs that they refer to.
 */
export interface DataEntry {
  /** The entry's index in `IndexedHistory.entries`. */
  readonly index: number;
  readonly operation: DataOperation;
  readonly steps: readonly Step[];
}

export type Step =
  | { readonly kind: "send"; readonly version: Version; readonly offset: number | undefined }
  | { readonly kind: "poll"; readonly log: KeyLog; readonly observations: readonly Observation[] };

/**
 * One value of one key: the operations that tried to write it, its offsets, and the operations that
 * read it.
 */
export class Version {
  readonly log: KeyLog;
  readonly value: string;
  recordKey: string | null = null;
  /** The digest of the record as it was sent, if the history has one. */
  digest: string | null = null;
  /** The only operation that can have written the value; null if there is none or more than one. */
  writer: DataEntry | null = null;
  firstAttempt: DataEntry | null = null;
  /** The number of send attempts whose outcome is not `fail`. */
  liveAttempts = 0;
  ackedBy: DataEntry | null = null;
  isIdempotent = true;
  /** An operation that certainly wrote the value, whether or not the value was read. */
  writtenBy: DataEntry | null = null;
  /**
   * The first operation that polled the value. `committedReader` is the first that did so under
   * read_committed.
   */
  reader: DataEntry | null = null;
  committedReader: DataEntry | null = null;
  /** One observation per offset at which the value appeared. More than one means a duplicate. */
  readonly observations: Observation[] = [];
  /** An index of `observations`, created only for a duplicate. */
  #byOffset: Map<number, Observation> | null = null;

  constructor(log: KeyLog, value: string) {
    this.log = log;
    this.value = value;
  }

  /** Whether the value was sent and every attempt failed. */
  get isRejected(): boolean {
    return this.firstAttempt !== null && this.liveAttempts === 0;
  }

  /**
   * The value's only observation; null unless it has exactly one offset and shares it with no other
   * value.
   */
  get location(): Observation | null {
    const [observation] = this.observations;
    return observation?.isUnique === true && this.observations.length === 1 ? observation : null;
  }

  at(offset: number): Observation | undefined {
    const [first] = this.observations;
    return first?.offset === offset ? first : this.#byOffset?.get(offset);
  }

  add(observation: Observation): void {
    this.observations.push(observation);
    if (this.observations.length < 2) return;
    this.#byOffset ??= new Map();
    this.#byOffset.set(observation.offset, observation);
  }
}

/** A value at an offset, with the first operation that reported it there. */
export interface Observation {
  readonly offset: number;
  readonly version: Version;
  readonly entry: DataEntry;
  /**
   * Whether no other value was observed at this offset. Otherwise `nextConflict` links all its
   * observations, starting at the first.
   */
  isUnique: boolean;
  nextConflict: Observation | null;
  /** The index of this offset in `KeyLog.slots`. */
  slot: number;
  /** The number of lower offsets that a consumer must not skip. */
  rank: number;
}

/** The log of one partition, as reconstructed from the history. */
export class KeyLog {
  readonly key: string;
  readonly versions = new Map<string, Version>();
  /** The first observation of each offset. Sorted by offset once `finish` has run. */
  readonly slots: Observation[] = [];
  /** The slots that a consumer must not skip: certainly committed, and certainly not deleted. */
  readonly #visible: Observation[] = [];
  readonly #byOffset = new Map<number, Observation>();
  readonly #retention: KeyRetention;
  /** The highest offset of each record key. Filled only for a compacted log. */
  readonly #newest = new Map<string, number>();
  maxPolled: { readonly offset: number; readonly entry: DataEntry } | null = null;

  constructor(key: string, retention: KeyRetention) {
    this.key = key;
    this.#retention = retention;
  }

  version(value: string): Version {
    let version = this.versions.get(value);
    if (version === undefined) {
      version = new Version(this, value);
      this.versions.set(value, version);
    }
    return version;
  }

  observe(version: Version, offset: number, entry: DataEntry): Observation {
    return version.at(offset) ?? this.#add(version, offset, entry);
  }

  #add(version: Version, offset: number, entry: DataEntry): Observation {
    const isOffset = Number.isSafeInteger(offset) && offset >= 0;
    assert(isOffset, "the offset is a non-negative integer", () => ({
      key: this.key,
      offset,
      ...entry.operation,
    }));
    const first = this.#byOffset.get(offset);
    const isUnique = first === undefined;
    const observation = { offset, version, entry, isUnique, nextConflict: null, slot: 0, rank: 0 };
    if (first === undefined) {
      this.#byOffset.set(offset, observation);
      this.slots.push(observation);
    } else {
      // Insert right after the first observation, which takes constant time however many conflicts
      // there are.
      Object.assign(observation, { nextConflict: first.nextConflict });
      first.nextConflict = observation;
      first.isUnique = false;
    }
    version.add(observation);
    return observation;
  }

  /** Sorts and ranks the observations. Call it once, after the whole history is indexed. */
  finish(): void {
    this.slots.sort((a, b) => a.offset - b.offset);
    if (this.#retention.isCompacted === true) this.#indexRecordKeys();
    for (const [index, slot] of this.slots.entries()) {
      for (const observation of atOffset(slot)) {
        observation.slot = index;
        observation.rank = this.#visible.length;
      }
      if (mustBeVisible(slot.version) && !this.mayBeDeleted(slot.version, slot.offset)) {
        this.#visible.push(slot);
      }
    }
  }

  #indexRecordKeys(): void {
    for (const { version, offset } of this.slots) {
      const { recordKey } = version;
      if (recordKey !== null && mustBeVisible(version)) this.#newest.set(recordKey, offset);
    }
  }

  /**
   * Whether retention or compaction may have removed the record. An unknown offset (null) counts as
   * lower than all others.
   */
  mayBeDeleted({ recordKey }: Version, offset: number | null): boolean {
    const { logStartOffset = 0 } = this.#retention;
    if ((offset ?? -1) < logStartOffset && logStartOffset > 0) return true;
    return recordKey !== null && (this.#newest.get(recordKey) ?? -1) > (offset ?? -1);
  }

  /**
   * Returns the records between two observations that a consumer must not skip, at most
   * `MAX_SHOWN`.
   */
  between(from: Observation, to: Observation): readonly Observation[] {
    const begin = this.#visible[from.rank]?.offset === from.offset ? from.rank + 1 : from.rank;
    return this.#visible.slice(begin, Math.min(to.rank, begin + MAX_SHOWN));
  }

  /**
   * Whether a consumer may poll `to` right after `from`: its offset is higher, and every record in
   * between may be skipped.
   */
  isNext(from: Observation, to: Observation): boolean {
    if (to.offset <= from.offset) return false;
    if (to.rank === from.rank) return true;
    return to.rank === from.rank + 1 && this.#visible[from.rank]?.offset === from.offset;
  }
}

/** Yields all observations of an offset, given the first one. */
export function* atOffset(first: Observation): Generator<Observation> {
  for (let each: Observation | null = first; each !== null; each = each.nextConflict) yield each;
}

/**
 * Whether the value is certainly committed, so that a read_committed consumer must receive it
 * unless it was deleted.
 */
export function mustBeVisible(version: Version): boolean {
  if (version.isRejected) return false;
  if (version.writtenBy !== null || version.committedReader !== null) return true;
  // A non-transactional send cannot be aborted, so a read_uncommitted poll is proof enough.
  return version.reader !== null && version.writer?.operation.kind === "send";
}
