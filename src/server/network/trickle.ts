/** A read of fewer bytes, after so long a silence, is a drop. No network cuts a stream so: a segment has 536 bytes at least. */
const DROP_BYTES = 16;
const DROP_SILENCE_MS = 500;
/** So many in a row are a trickle. One may be the end of a segment that came late. */
const TRICKLE_DROPS = 2;

/** For people: what a trickler did. */
export const TRICKLE = `it sends its first request by fewer than ${DROP_BYTES} bytes in ${DROP_SILENCE_MS} ms`;

/**
 * Tells who keeps a request under way by a few bytes now and then (Slowloris; docs/decisions/0015). It goes by single reads
 * and not by a rate, so that the time for which the node itself did not read is held against nobody.
 */
export class Trickle {
  #dropCount = 0;

  /** So many bytes have come after so long, and completed no frame. Whether it is a trickle now. */
  goesOn(byteCount: number, silenceMs: number): boolean {
    const isDrop = byteCount < DROP_BYTES && silenceMs > DROP_SILENCE_MS;
    this.#dropCount = isDrop ? this.#dropCount + 1 : 0;
    return this.#dropCount >= TRICKLE_DROPS;
  }
}
