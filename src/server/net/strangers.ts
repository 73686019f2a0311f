// What is made of the bytes of a stranger: a peer none of whose requests has been answered yet.

const TRICKLE_BYTES = 64;
const MIN_TRICKLE_MS = 500;
const MAX_TRICKLE_PAUSE_MS = 10_000;

/**
 * For how long he is not read, after a read of so many bytes of a frame that he began `frameMs` ago; 0: at once. Who
 * trickles waits for as long again: his bytes gather in his socket, and wake the node once (docs/decisions/0015).
 */
export function tricklePauseMs(readBytes: number, frameMs: number): number {
  if (readBytes >= TRICKLE_BYTES || frameMs < MIN_TRICKLE_MS) return 0;
  return Math.min(frameMs, MAX_TRICKLE_PAUSE_MS);
}

/** What he may have meant, from the first bytes of a stream that is not Kafka's: the end of a sentence, or nothing. */
export function guessProtocol(chunk: Buffer): string {
  if (chunk[0] === 0x16 && chunk[1] === 0x03) {
    return "; it looks like TLS, which this listener does not speak";
  }
  return /^(GET|POST|PUT|HEAD|OPTIONS) /.test(chunk.toString("latin1", 0, 8))
    ? "; it looks like HTTP, which this port does not speak"
    : "";
}
