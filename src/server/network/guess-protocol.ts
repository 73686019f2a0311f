/**
 * Recognizes TLS or HTTP from the first bytes of an invalid stream. Returns a hint to append to the
 * log message, or an empty string.
 */
export function guessProtocol(chunk: Buffer): string {
  if (chunk[0] === 0x16 && chunk[1] === 0x03) {
    return "; the client seems to use TLS, but this listener is PLAINTEXT";
  }
  return /^(GET|POST|PUT|HEAD|OPTIONS) /.test(chunk.toString("latin1", 0, 8))
    ? "; the client seems to use HTTP, but this is a Kafka listener"
    : "";
}
