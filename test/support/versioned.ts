import { codecFor, joined } from "../../src/protocol/codec/codec.ts";
import { ProtocolError } from "../../src/protocol/errors/kafka-error.ts";
import { Reader } from "../../src/protocol/codec/reader.ts";
import type { Encodable, Infer, Message } from "../../src/protocol/codec/schema.ts";
import { Writer } from "../../src/protocol/codec/writer.ts";

/**
 * Size of the int16 that precedes some messages. It holds the version (in internal topic values,
 * and consumer protocol subscriptions and assignments) or the record type (in internal topic keys).
 */

const PREFIX_BYTES = 2;

/** Reads the int16 version or record type prefix. Throws ProtocolError "truncated". */
export function prefixOf(bytes: Buffer): number {
  return new Reader(bytes, "versioned message").int16();
}

/** Encodes a message preceded by its int16 version. */
export function encodeVersioned<M extends Message>(
  message: M,
  version: number,
  value: Encodable<M>,
): Buffer {
  return encodePrefixed(version, message, version, value);
}

/**
 * Decodes a message preceded by its int16 version. Throws ProtocolError if it is malformed or the
 * version is unsupported.
 */
export function decodeVersioned<M extends Message>(message: M, bytes: Buffer): Infer<M> {
  return codecFor(message, prefixOf(bytes)).decode(bytes, PREFIX_BYTES);
}

/**
 * Encodes the key of an internal topic record, preceded by its int16 record type (the schema's
 * `apiKey`).
 */
export function encodeRecordKey<M extends Message>(message: M, value: Encodable<M>): Buffer {
  return encodePrefixed(recordTypeOf(message), message, KEY_VERSION, value);
}

/**
 * Decodes the key of an internal topic record. Throws ProtocolError if it is malformed or its
 * record type is not that of `message`.
 */
export function decodeRecordKey<M extends Message>(message: M, bytes: Buffer): Infer<M> {
  const recordType = prefixOf(bytes);
  if (recordType !== recordTypeOf(message)) {
    throw new ProtocolError(
      "unsupported-version",
      `${message.name}: unexpected record type ${recordType}`,
    );
  }
  return codecFor(message, KEY_VERSION).decode(bytes, PREFIX_BYTES);
}

/**
 * Record keys are always version 0, because their prefix holds the record type instead of a
 * version.
 */
const KEY_VERSION = 0;

function recordTypeOf(message: Message): number {
  if (message.apiKey !== null) return message.apiKey;
  throw new ProtocolError("not-encodable", `${message.name} is not a record key schema`);
}

function encodePrefixed<M extends Message>(
  prefix: number,
  message: M,
  version: number,
  value: Encodable<M>,
): Buffer {
  const writer = new Writer();
  writer.int16(prefix);
  codecFor(message, version).encodeTo(writer, value);
  return joined(writer.finish());
}
