/**
 * A read is suspicious if it has fewer than this many bytes and follows a silence of
 * MIN_SILENCE_MS. Networks do not fragment a stream that finely: the default TCP segment size is
 * 536 bytes.
 */
const MIN_READ_BYTES = 16;
const MIN_SILENCE_MS = 500;
/**
 * How many consecutive suspicious reads indicate an attack. A single one may be the delayed tail of
 * a request.
 */
const MAX_SUSPICIOUS_READS = 2;

/** The reason logged when a connection is closed for trickling. */
export const SLOWLORIS_REASON = `its request is arriving too slowly (fewer than ${MIN_READ_BYTES} bytes per ${MIN_SILENCE_MS} ms)`;

/**
 * Detects a client that keeps a request incomplete by sending a few bytes at a time (Slowloris).
 * It looks at individual reads rather than a rate, so time during which the broker
 * itself was not reading is not held against the client.
 */
export class SlowlorisDetector {
  #suspiciousReads = 0;

  /**
   * Records a read of `byteCount` bytes that followed `silenceMs` of silence and did not complete a
   * frame. Returns whether the client is now considered to be trickling.
   */
  recordRead(byteCount: number, silenceMs: number): boolean {
    const isSuspicious = byteCount < MIN_READ_BYTES && silenceMs > MIN_SILENCE_MS;
    this.#suspiciousReads = isSuspicious ? this.#suspiciousReads + 1 : 0;
    return this.#suspiciousReads >= MAX_SUSPICIOUS_READS;
  }

  /** Records a complete frame. A SASL login takes several, and the client may pause between them. */
  recordFrame(): void {
    this.#suspiciousReads = 0;
  }
}
