/** Longer texts are not remembered. */
const MAX_RECENT_BYTES = 64;

/**
 * The texts that were last on the wire, by their length. The same client id and topic come with each request, and decoding
 * one is a call into the runtime, and a new string whose hash nobody knows.
 */
const recent = Array.from({ length: MAX_RECENT_BYTES + 1 }, () => "");

/** The text whose `length` bytes of UTF-8 stand at the position. */
export function textAt(bytes: Buffer, position: number, length: number): string {
  const isShort = length <= MAX_RECENT_BYTES;
  const known = isShort ? recent[length] : undefined;
  if (known?.length === length && standsAt(known, bytes, position)) return known;
  const text = bytes.toString("utf8", position, position + length);
  if (isShort) recent[length] = text;
  return text;
}

/** For a text with as many characters as it had bytes: each is ASCII, or U+FFFD, which no byte equals. */
function standsAt(text: string, bytes: Buffer, position: number): boolean {
  for (let index = 0; index < text.length; index += 1) {
    if (bytes[position + index] !== text.charCodeAt(index)) return false;
  }
  return true;
}
