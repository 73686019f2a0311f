/** What a peer may have meant, from the first bytes of a stream that is not Kafka's: the end of a sentence, or nothing. */
export function guessProtocol(chunk: Buffer): string {
  if (chunk[0] === 0x16 && chunk[1] === 0x03) {
    return "; it looks like TLS, which this listener does not speak";
  }
  return /^(GET|POST|PUT|HEAD|OPTIONS) /.test(chunk.toString("latin1", 0, 8))
    ? "; it looks like HTTP, which this port does not speak"
    : "";
}
