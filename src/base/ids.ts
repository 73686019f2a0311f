declare const uuidBrand: unique symbol;

/**
 * A Kafka UUID in text form: the 16 bytes as 22 characters of unpadded base64url. It is a string so
 * that it can be used directly as a `Map` key. Offsets, epochs and producer ids are plain
 * range-checked numbers instead, because a brand is lost in every calculation: each `offset + 1`
 * would need a cast. The compiler cannot tell them apart, so pass them as named fields.
 */
export type Uuid = string & { readonly [uuidBrand]: true };

export const UUID_BYTES = 16;

/** The all-zero UUID, which means "no id" on the wire. */
export const ZERO_UUID = "AAAAAAAAAAAAAAAAAAAAAA" as Uuid;

/** Converts 16 bytes to a Uuid without validation. Only for decoders and generators. */
export function uuidFromBytes(bytes: Buffer): Uuid {
  return bytes.toString("base64url") as Uuid;
}

/**
 * Cache of recently decoded UUIDs, indexed by their first six bits (the first base64url character).
 * The same few topic ids appear in every request, and each conversion costs two calls into the
 * runtime.
 */
const recent: ({ readonly uuid: Uuid; readonly bytes: Buffer } | undefined)[] = Array.from({
  length: 64,
});
const ALPHABET = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/** Decodes the 16-byte UUID at `position`. */
export function uuidAt(bytes: Buffer, position: number): Uuid {
  const index = (bytes[position] ?? 0) >> 2;
  const known = recent[index];
  if (known !== undefined && matchesAt(known.bytes, bytes, position)) return known.uuid;
  const own = Buffer.alloc(UUID_BYTES);
  // `Buffer.copy` can abort a user's process, which may have fast API calls (see fast-api-calls.ts).
  own.set(bytes.subarray(position, position + UUID_BYTES));
  const uuid = uuidFromBytes(own);
  recent[index] = { uuid, bytes: own };
  return uuid;
}

/**
 * Encodes the UUID at `position`, where 16 bytes must be available. Returns false if the text is
 * not a UUID.
 */
export function setUuid(bytes: Buffer, position: number, uuid: Uuid): boolean {
  const known = recent[ALPHABET.indexOf(uuid.charAt(0))];
  if (known?.uuid === uuid) {
    bytes.set(known.bytes, position);
    return true;
  }
  if (uuid.length !== ZERO_UUID.length) return false;
  return bytes.write(uuid, position, UUID_BYTES, "base64url") === UUID_BYTES;
}

/** Returns the 16 bytes of a UUID. */
export function uuidToBytes(uuid: Uuid): Buffer {
  return Buffer.from(uuid, "base64url");
}

/** Whether the text is a UUID in canonical form. */
export function isUuid(text: string): text is Uuid {
  return (
    /^[A-Za-z0-9_-]{22}$/.test(text) &&
    Buffer.from(text, "base64url").toString("base64url") === text
  );
}

function matchesAt(part: Buffer, bytes: Buffer, position: number): boolean {
  for (let index = 0; index < UUID_BYTES; index += 1) {
    if (bytes[position + index] !== part[index]) return false;
  }
  return true;
}
