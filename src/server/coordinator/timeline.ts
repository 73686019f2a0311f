import { assert } from "../../base/assert.ts";

interface Change {
  readonly position: number;
  readonly undo: () => void;
  readonly commit: () => void;
}

/**
 * The undo log of a shard's uncommitted state changes (similar to Kafka's SnapshotRegistry). A
 * position is the sequence number of a command. Nothing is recorded before the first `advance`, so
 * loading committed records keeps no history.
 */
export class Timeline {
  /**
   * The changes, oldest first, with non-decreasing positions. Bounded by the runtime's limits on
   * in-flight work.
   */
  readonly #changes: Change[] = [];
  #committedCount = 0;
  #position = 0;
  #isRecording = false;

  /** The position to which new changes are attributed. */
  get position(): number {
    return this.#position;
  }

  /**
   * Whether changes are recorded for rollback. False until the first `advance`, while committed
   * records are being loaded.
   */
  get isRecording(): boolean {
    return this.#isRecording;
  }

  /** The number of uncommitted changes. Each one retains the value that it replaced. */
  get uncommittedCount(): number {
    return this.#changes.length - this.#committedCount;
  }

  /** Moves to a later position. Subsequent changes are attributed to it and can be rolled back. */
  advance(position: number): void {
    assert(position > this.#position, "timeline position must increase", () => ({
      position,
      current: this.#position,
    }));
    this.#position = position;
    this.#isRecording = true;
  }

  /** Commits all changes up to and including `position`, making them visible to `getCommitted`. */
  commit(position: number): void {
    for (;;) {
      const change = this.#changes[this.#committedCount];
      if (change === undefined || change.position > position) break;
      change.commit();
      this.#committedCount += 1;
    }
    if (this.#committedCount * 2 >= this.#changes.length) {
      this.#changes.splice(0, this.#committedCount);
      this.#committedCount = 0;
    }
  }

  /** Undoes all changes after `position`, newest first. They must not have been committed. */
  rollback(position: number): void {
    while (this.#changes.length > this.#committedCount) {
      const change = this.#changes.at(-1);
      if (change === undefined || change.position <= position) break;
      change.undo();
      this.#changes.pop();
    }
  }

  /**
   * Records a change at the current position, with callbacks to undo and to commit it. For use by
   * TimelineMap only.
   */
  record(undo: () => void, commit: () => void): void {
    assert(this.#isRecording, "timeline must be advanced before a change is recorded");
    this.#changes.push({ position: this.#position, undo, commit });
  }
}

/**
 * A map that supports reads as of the last commit, and rollback to an earlier timeline position
 * (Kafka's TimelineHashMap). Values must be immutable or be TimelineMaps themselves.
 */
export class TimelineMap<K, V> {
  readonly #timeline: Timeline;
  readonly #latest = new Map<K, V>();
  /** For each key with uncommitted changes, the value before each change, oldest first. */
  readonly #before = new Map<K, (V | undefined)[]>();

  constructor(timeline: Timeline) {
    this.#timeline = timeline;
  }

  get size(): number {
    return this.#latest.size;
  }

  get(key: K): V | undefined {
    return this.#latest.get(key);
  }

  has(key: K): boolean {
    return this.#latest.has(key);
  }

  keys(): IterableIterator<K> {
    return this.#latest.keys();
  }

  entries(): IterableIterator<[K, V]> {
    return this.#latest.entries();
  }

  /** Returns the value as of the last commit, ignoring uncommitted changes. */
  getCommitted(key: K): V | undefined {
    const before = this.#before.get(key);
    return before === undefined ? this.#latest.get(key) : before[0];
  }

  /** Iterates over the entries as of the last commit, ignoring uncommitted changes. */
  *committedEntries(): IterableIterator<[K, V]> {
    for (const [key, value] of this.#latest) {
      const committed = this.#before.has(key) ? this.getCommitted(key) : value;
      if (committed !== undefined) yield [key, committed];
    }
    for (const [key, before] of this.#before) {
      if (!this.#latest.has(key) && before[0] !== undefined) yield [key, before[0]];
    }
  }

  set(key: K, value: V): void {
    this.#change(key, value);
  }

  delete(key: K): void {
    if (this.#latest.has(key)) this.#change(key, undefined);
  }

  #change(key: K, value: V | undefined): void {
    if (!this.#timeline.isRecording) {
      this.#put(key, value);
      return;
    }
    const old = this.#latest.get(key);
    const before = this.#before.get(key);
    if (before === undefined) this.#before.set(key, [old]);
    else before.push(old);
    this.#put(key, value);
    this.#timeline.record(
      () => {
        this.#before.get(key)?.pop();
        this.#dropIfCommitted(key);
        this.#put(key, old);
      },
      () => {
        this.#before.get(key)?.shift();
        this.#dropIfCommitted(key);
      },
    );
  }

  #put(key: K, value: V | undefined): void {
    if (value === undefined) this.#latest.delete(key);
    else this.#latest.set(key, value);
  }

  #dropIfCommitted(key: K): void {
    if (this.#before.get(key)?.length === 0) this.#before.delete(key);
  }
}

/** A single immutable value with the same guarantees as a TimelineMap (Kafka's TimelineObject). */
export class TimelineValue<V> {
  readonly #map: TimelineMap<null, V>;
  readonly #initial: V;

  constructor(timeline: Timeline, initial: V) {
    this.#map = new TimelineMap(timeline);
    this.#initial = initial;
  }

  get(): V {
    return this.#map.get(null) ?? this.#initial;
  }

  getCommitted(): V {
    return this.#map.getCommitted(null) ?? this.#initial;
  }

  set(value: V): void {
    this.#map.set(null, value);
  }
}

/** The union of several sets, kept as reference counts that can be rolled back. */
export class TimelineCounts<K> {
  readonly #counts: TimelineMap<K, number>;

  constructor(timeline: Timeline) {
    this.#counts = new TimelineMap(timeline);
  }

  has(key: K): boolean {
    return this.#counts.has(key);
  }

  keys(): IterableIterator<K> {
    return this.#counts.keys();
  }

  /** Replaces one of the sets. An omitted set is empty. */
  replace(before: ReadonlySet<K> = new Set(), after: ReadonlySet<K> = new Set()): void {
    for (const key of before) if (!after.has(key)) this.#add(key, -1);
    for (const key of after) if (!before.has(key)) this.#add(key, 1);
  }

  #add(key: K, by: 1 | -1): void {
    const count = (this.#counts.get(key) ?? 0) + by;
    if (count === 0) this.#counts.delete(key);
    else this.#counts.set(key, count);
  }
}
