/**
 * Recognizes TLS or HTTP from the first bytes of an invalid stream. Returns a hint to append to the
 * log message, or an empty string.
 */
export function guessProtocol(chunk: Buffer): string {
  if (chunk[0] === 0x16 && chunk[1] === 0x03) {
    return "; it looks like TLS, which this listener does not speak";
  }
  return /^(GET|POST|PUT|HEAD|OPTIONS) /.test(chunk.toString("latin1", 0, 8))
    ? "; it looks like HTTP, which this port does not speak"
    : "";
}
