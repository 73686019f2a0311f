declare const uuidBrand: unique symbol;

/**
 * A Kafka uuid as its text form: base64url of the 16 bytes, without padding, 22 characters.
 * A string, so that it is a key of a `Map` as it stands. Quantities that are computed with
 * (offsets, epochs, producer ids) are plain range-checked numbers: docs/decisions/0001.
 */
export type Uuid = string & { readonly [uuidBrand]: true };

export const UUID_BYTES = 16;

/** Sixteen zero bytes: "no id" on the wire. */
export const ZERO_UUID = "AAAAAAAAAAAAAAAAAAAAAA" as Uuid;

/** Sixteen bytes as a Uuid. Only decoders and generators call it. */
export function uuidFromBytes(bytes: Buffer): Uuid {
  return bytes.toString("base64url") as Uuid;
}

/**
 * The uuids that were last on the wire, by the six bits that their first character stands for. The same few come with each
 * request and each partition, and converting one takes two calls into the runtime.
 */
const recent: ({ readonly uuid: Uuid; readonly bytes: Buffer } | undefined)[] = Array.from({
  length: 64,
});
const ALPHABET = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/** The uuid whose sixteen bytes stand at the position. */
export function uuidAt(bytes: Buffer, position: number): Uuid {
  const index = (bytes[position] ?? 0) >> 2;
  const known = recent[index];
  if (known !== undefined && standsAt(known.bytes, bytes, position)) return known.uuid;
  const own = Buffer.alloc(UUID_BYTES);
  bytes.copy(own, 0, position);
  const uuid = uuidFromBytes(own);
  recent[index] = { uuid, bytes: own };
  return uuid;
}

/** Writes the sixteen bytes where there is room for them. False: the text is no uuid. */
export function setUuid(bytes: Buffer, position: number, uuid: Uuid): boolean {
  const known = recent[ALPHABET.indexOf(uuid.charAt(0))];
  if (known?.uuid === uuid) {
    bytes.set(known.bytes, position);
    return true;
  }
  if (uuid.length !== ZERO_UUID.length) return false;
  return bytes.write(uuid, position, UUID_BYTES, "base64url") === UUID_BYTES;
}

/** The sixteen bytes of a uuid. */
export function uuidToBytes(uuid: Uuid): Buffer {
  return Buffer.from(uuid, "base64url");
}

/** Whether the text is the canonical form of a uuid. */
export function isUuid(text: string): text is Uuid {
  return (
    /^[A-Za-z0-9_-]{22}$/.test(text) &&
    Buffer.from(text, "base64url").toString("base64url") === text
  );
}

function standsAt(part: Buffer, bytes: Buffer, position: number): boolean {
  for (let index = 0; index < UUID_BYTES; index += 1) {
    if (bytes[position + index] !== part[index]) return false;
  }
  return true;
}
