import type { BufferPool } from "../../base/buffer-pool.ts";
import type { Clock } from "../../base/clock.ts";
import { DiskError } from "../../base/disk.ts";
import type { Segment } from "./segment.ts";

/** Less takes no time that a reader would notice; more is not pooled. */
const MIN_BYTES = 256 * 1024;
const MAX_BYTES = 2 * 1024 * 1024;

/** Pieces that wait for their readers, over all logs. */
const MAX_COUNT = 8;

/** A piece whose reader has not come for so long makes room for another's. */
const PATIENCE_MS = 1_000;

/** A part of a segment's file, all of it written. */
export interface Stretch {
  readonly segment: Segment;
  readonly position: number;
  readonly sizeBytes: number;
}

interface Piece extends Stretch {
  readonly startMs: number;
  readonly bytes: Promise<Buffer | null>;
}

/**
 * What those who go through a file will ask for next, read while they are busy with what they have. A consumer has one fetch
 * under way, and so would wait for each read; Node has no `sendfile`, which sends while it reads.
 *
 * Nothing here is ever out of date: what is written of a `Segment` does not change, as truncation, compaction and repair make
 * new ones. Nor is it checked yet (R10).
 */
export class ReadAhead {
  readonly #pool: BufferPool;
  /** Oldest first. */
  readonly #pieces: Piece[] = [];

  constructor(pool: BufferPool) {
    this.#pool = pool;
  }

  /** Begins to read it, if that is worth it and there is room. Of more readers than places some are served: they do not drive each other out. */
  start(range: Stretch, clock: Clock): void {
    if (range.sizeBytes < MIN_BYTES || range.sizeBytes > MAX_BYTES) return;
    if (this.#indexOf(range.segment, range.position) !== -1) return;
    const nowMs = clock.nowMs();
    const [oldest] = this.#pieces;
    if (oldest !== undefined && this.#pieces.length === MAX_COUNT) {
      if (nowMs - oldest.startMs < PATIENCE_MS) return;
      // Its memory is left to the collector: it may still be read into.
      this.#pieces.shift();
    }
    this.#pieces.push({ ...range, startMs: nowMs, bytes: this.#read(range) });
  }

  /**
   * What was read from there on, in memory of the pool that is the caller's now; null: nothing. Not to be waited for within
   * `Segment.use`: the read may wait for one who waits for all uses to end.
   */
  take(segment: Segment, position: number): Promise<Buffer | null> | null {
    const index = this.#indexOf(segment, position);
    return index === -1 ? null : (this.#pieces.splice(index, 1)[0]?.bytes ?? null);
  }

  #indexOf(segment: Segment, position: number): number {
    return this.#pieces.findIndex((each) => each.segment === segment && each.position === position);
  }

  /** Null: it cannot be read. Whoever wants it tries for himself, and hears why. */
  async #read({ segment, position, sizeBytes }: Stretch): Promise<Buffer | null> {
    const memory = this.#pool.take(sizeBytes);
    try {
      return memory.subarray(0, await segment.use(({ file }) => file.read(memory, position)));
    } catch (error) {
      if (error instanceof DiskError) return null;
      throw error;
    }
  }
}
