/** A connection that has received part of a frame. */
export interface FrameReader {
  /**
   * Called when this reader's partial frame becomes the oldest, which lets it read regardless of
   * the memory budget.
   */
  becomeFirst(): void;
}

/**
 * Tracks the connections that have a partially received frame, oldest first.
 *
 * When the memory budget is exhausted, all of them pause except the oldest. Partial frames hold
 * memory until they complete, so pausing every one would deadlock. Reading therefore exceeds the
 * budget by at most one frame.
 */
export class PartialFrameQueue {
  readonly #readers = new Set<FrameReader>();

  isFirst(reader: FrameReader): boolean {
    const [first] = this.#readers;
    return first === reader;
  }

  begin(reader: FrameReader): void {
    this.#readers.add(reader);
  }

  end(reader: FrameReader): void {
    const wasFirst = this.isFirst(reader);
    this.#readers.delete(reader);
    if (!wasFirst) return;
    const [next] = this.#readers;
    next?.becomeFirst();
  }
}
