/**
 * A read is suspicious if it has fewer than this many bytes and follows a silence of
 * MIN_SILENCE_MS. Networks do not fragment a stream that finely: the default TCP segment size is
 * 536 bytes.
 */
const DROP_BYTES = 16;
const DROP_SILENCE_MS = 500;
/**
 * How many consecutive suspicious reads indicate an attack. A single one may be the delayed tail of
 * a request.
 */
const TRICKLE_DROPS = 2;

/** The reason logged when a connection is closed for trickling. */
export const TRICKLE = `it sends its first request by fewer than ${DROP_BYTES} bytes in ${DROP_SILENCE_MS} ms`;

/**
 * Detects a client that keeps a request incomplete by sending a few bytes at a time (Slowloris;
 * decision 0015). It looks at individual reads rather than a rate, so time during which the broker
 * itself was not reading is not held against the client.
 */
export class Trickle {
  #dropCount = 0;

  /**
   * Records a read of `byteCount` bytes that followed `silenceMs` of silence and did not complete a
   * frame. Returns whether the client is now considered to be trickling.
   */
  goesOn(byteCount: number, silenceMs: number): boolean {
    const isDrop = byteCount < DROP_BYTES && silenceMs > DROP_SILENCE_MS;
    this.#dropCount = isDrop ? this.#dropCount + 1 : 0;
    return this.#dropCount >= TRICKLE_DROPS;
  }
}
