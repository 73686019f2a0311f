/**
 * A copy-on-write wrapper around a map: the original is never modified, and is copied on the first
 * write.
 */
export class CopyOnWrite<K, V> {
  #map: ReadonlyMap<K, V>;
  #copy: Map<K, V> | null = null;

  constructor(map: ReadonlyMap<K, V>) {
    this.#map = map;
  }

  get current(): ReadonlyMap<K, V> {
    return this.#map;
  }

  /** Returns the current map for use in an immutable image. The next write makes a new copy. */
  freeze(): ReadonlyMap<K, V> {
    this.#copy = null;
    return this.#map;
  }

  set(key: K, value: V): void {
    this.#writable().set(key, value);
  }

  delete(key: K): void {
    if (this.#map.has(key)) this.#writable().delete(key);
  }

  #writable(): Map<K, V> {
    if (this.#copy === null) {
      this.#copy = new Map(this.#map);
      this.#map = this.#copy;
    }
    return this.#copy;
  }
}
