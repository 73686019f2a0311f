const MAX_COUNT = 16;

/**
 * Remembers the file positions at which recent reads of a segment ended. A consumer's next fetch
 * continues there, so it needs no index lookup and no scan. The positions stay valid because a
 * segment only grows.
 */
export class ReadHints {
  /** Maps an offset to its file position, least recently added first. */
  readonly #positions = new Map<number, number>();

  /** Records that the first batch that contains or follows `offset` starts at `position`. */
  put(offset: number, position: number): void {
    this.#positions.delete(offset);
    this.#positions.set(offset, position);
    if (this.#positions.size <= MAX_COUNT) return;
    for (const oldest of this.#positions.keys()) {
      this.#positions.delete(oldest);
      break;
    }
  }

  get(offset: number): number | undefined {
    return this.#positions.get(offset);
  }

  clear(): void {
    this.#positions.clear();
  }
}
