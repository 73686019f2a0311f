// A fed id is a number of 14 digits, and the first of a run is random, so it does not occur by chance. It can therefore be
// found without a schema: try every common encoding at every position. A wrong decoding just matches no input.

const MIN_ID = 3e13;
const MAX_ID = 1e14;
const DIGIT_COUNT = 14;
/** Matches a run of digits that is long enough to contain an id, or an id as Java and Go print a double, such as `3.14E13`. */
const DECIMAL = /\d{14,}|(?<!\d)[3-9]\.\d{1,13}[eE]\+?13(?!\d)/g;
/** Matches the end of a UUID that the feed has made for the placeholder `{uuid}`. Its last 12 digits are the id in hexadecimal. */
const UUID_END = /8000-?(?=([\da-f]{12}))/gi;
/** The size of an id as an integer without leading zeros, and as a varint. */
const INTEGER_BYTES = 6;
const VARINT_BYTES = 7;
/** The sign and the start of the exponent of a double that is as large as an id. */
const DOUBLE_HIGH_BYTE = 0x42;

/** Returns the fed ids that a text or bytes may hold. */
export function fedIdsIn(field: string | Buffer): string[] {
  if (typeof field === "string") return idsInText(field);
  return [...idsInText(field.toString("latin1")), ...idsInBytes(field)];
}

function idsInText(text: string): string[] {
  const ids: string[] = [];
  for (const token of text.match(DECIMAL) ?? []) {
    const digits = token[1] === "." ? String(Number(token)) : token;
    for (let start = 0; start + DIGIT_COUNT <= digits.length; start += 1)
      ids.push(digits.slice(start, start + DIGIT_COUNT));
  }
  if (text.includes("8000"))
    for (const [, hex] of text.matchAll(UUID_END)) ids.push(String(Number(`0x${hex}`)));
  return ids;
}

/** Reads varints, plain and zigzag, and 64-bit integers and doubles in both byte orders. */
function idsInBytes(bytes: Buffer): string[] {
  const ids: string[] = [];
  const consider = (number: number): void => {
    if (number >= MIN_ID && number < MAX_ID) ids.push(String(number));
  };
  let continuedCount = 0;
  for (let at = 0; at < bytes.length; at += 1) {
    const byte = bytes[at] ?? 0;
    if (byte < 0x80 && continuedCount >= VARINT_BYTES - 1) {
      const varint = varintEndingAt(bytes, at);
      consider(varint);
      consider(varint / 2);
    }
    continuedCount = byte < 0x80 ? 0 : continuedCount + 1;
    // The id's six bytes are next to a zero byte in a 64-bit integer or a `{uuid}`. In a binary decimal, they follow their
    // length, which Avro's zigzag encoding doubles.
    if (byte === 0 || byte === INTEGER_BYTES || byte === 2 * INTEGER_BYTES)
      readIntegersBeside(bytes, at, consider);
    else if (byte === DOUBLE_HIGH_BYTE) readDoublesAt(bytes, at, consider);
  }
  return ids;
}

function readIntegersBeside(bytes: Buffer, at: number, visit: (number: number) => void): void {
  if (at + INTEGER_BYTES < bytes.length) visit(bytes.readUIntBE(at + 1, INTEGER_BYTES));
  if (at >= INTEGER_BYTES) visit(bytes.readUIntLE(at - INTEGER_BYTES, INTEGER_BYTES));
}

function readDoublesAt(bytes: Buffer, highByte: number, visit: (number: number) => void): void {
  if (highByte + 8 <= bytes.length) visit(bytes.readDoubleBE(highByte));
  if (highByte >= 7) visit(bytes.readDoubleLE(highByte - 7));
}

function varintEndingAt(bytes: Buffer, last: number): number {
  let value = 0;
  for (let at = last; at > last - VARINT_BYTES; at -= 1)
    value = value * 0x80 + ((bytes[at] ?? 0) & 0x7f);
  return value;
}
