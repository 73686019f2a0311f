import { codecFor } from "../../protocol/codec/codec.ts";
import type { Encodable, Infer, Message } from "../../protocol/codec/schema.ts";
import { ProtocolError } from "../../protocol/errors/kafka-error.ts";

// In a coordinator's topic, every key and every value starts with an int16: the record type in a
// key, and the schema version in a value.

const PREFIX_BYTES = 2;
/** A value of up to this size cannot reach the decoder's memory limit, whatever it contains. */
const ALWAYS_DECODABLE_BYTES = 4 * 1024;

/** Returns the record type of a key, or -1 if the key is too short to have one. */
export function keyTypeOf(key: Buffer): number {
  return key.length < PREFIX_BYTES ? -1 : key.readInt16BE();
}

export function encodeKey<M extends Message>(type: number, message: M, key: Encodable<M>): Buffer {
  return prefixed(type, codecFor(message, 0).encode(key));
}

/**
 * Encodes a value. Throws ProtocolError if it could not be decoded again, because one such record
 * would keep every later coordinator from loading the partition.
 */
export function encodeValue<M extends Message>(
  version: number,
  message: M,
  value: Encodable<M>,
): Buffer {
  const bytes = prefixed(version, codecFor(message, version).encode(value));
  if (bytes.length > ALWAYS_DECODABLE_BYTES) decodeValue(message, bytes);
  return bytes;
}

/** Decodes a key whose type is known. Throws ProtocolError if it is malformed. */
export function decodeKey<M extends Message>(message: M, key: Buffer): Infer<M> {
  return codecFor(message, 0).decode(key, PREFIX_BYTES);
}

/** Decodes a value in the version that it states. Throws ProtocolError if it is malformed. */
export function decodeValue<M extends Message>(message: M, value: Buffer): Infer<M> {
  if (value.length < PREFIX_BYTES) {
    throw new ProtocolError("truncated", "value is too short to contain a version");
  }
  return codecFor(message, value.readInt16BE()).decode(value, PREFIX_BYTES);
}

function prefixed(prefix: number, bytes: Buffer): Buffer {
  const head = Buffer.alloc(PREFIX_BYTES);
  head.writeInt16BE(prefix);
  return Buffer.concat([head, bytes]);
}
