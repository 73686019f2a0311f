/** Max length of a cached string, in bytes. */
const MAX_RECENT_BYTES = 64;

/**
 * The most recently decoded string of each byte length. The same client id and topic names arrive
 * in every request. Reusing them avoids a call into the runtime and rehashing a new string.
 */
const recent = Array.from({ length: MAX_RECENT_BYTES + 1 }, () => "");

/** Decodes `length` bytes of UTF-8 at `position`, reusing a cached string if it matches. */
export function textAt(bytes: Buffer, position: number, length: number): string {
  const isShort = length <= MAX_RECENT_BYTES;
  const cached = isShort ? recent[length] : undefined;
  if (cached?.length === length && matchesAt(cached, bytes, position)) return cached;
  const text = bytes.toString("utf8", position, position + length);
  if (isShort) recent[length] = text;
  return text;
}

/**
 * Whether the bytes at `position` equal `text`. The string must have as many characters as it had
 * bytes, so that each is ASCII or U+FFFD, which matches no byte.
 */
function matchesAt(text: string, bytes: Buffer, position: number): boolean {
  for (let index = 0; index < text.length; index += 1) {
    if (bytes[position + index] !== text.charCodeAt(index)) return false;
  }
  return true;
}
