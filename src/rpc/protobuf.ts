import protobuf, { type Field, type INamespace, type Reader, type Type } from "protobufjs/light.js";
import { assert } from "../base/assert.ts";
import { type Uuid, UUID_BYTES, uuidFromBytes } from "../base/ids.ts";

// The runtime of the `*.generated.ts` files. protobufjs compiles an encoder and a decoder from each
// schema. This file adds the size and range checks that protobufjs does not have.

/** Thrown when bytes from a peer are not a valid message. */
export class ProtobufError extends Error {
  override readonly name = "ProtobufError";
}

/** The encoder and decoder of one message type of a .proto file. */
export interface MessageCodec<T> {
  /** Encodes a message. Each `bytes` field is copied once, into the result. */
  encode(message: T): Buffer;
  /** Decodes a message. Its `bytes` fields share memory with the input. Throws ProtobufError. */
  decode(bytes: Buffer): T;
}

/** The max number of fields in one message. Each element of a repeated field counts as a field. */
const MAX_FIELDS = 65_536;
/** The max number of embedded messages at all depths together. Each takes two bytes but a whole object. */
const MAX_EMBEDDED_MESSAGES = 2 * MAX_FIELDS;
/** The max value of a uint32 field. These fields hold ids and epochs, which Kafka stores as int32. */
const MAX_INT32 = 2 ** 31 - 1;
const MAX_UINT32 = 2 ** 32 - 1;

const WIRE_TYPE = { varint: 0, fixed64: 1, lengthDelimited: 2, fixed32: 5 } as const;
const VARINT_TYPES: ReadonlySet<string> = new Set(["uint32", "uint64", "bool"]);
const PLAIN_OBJECT = { longs: Number, defaults: true };

/** Returns a factory for the codecs of a schema. Each is compiled on first use, to keep startup fast. */
export function codecFactory(schema: INamespace): <T>(name: string) => MessageCodec<T> {
  let root: protobuf.Root | undefined;
  return <T>(name: string): MessageCodec<T> => {
    let cached: Type | undefined;
    const type = (): Type => (cached ??= (root ??= loadSchema(schema)).lookupType(name));
    return {
      encode: (message) => encode(type(), message as Record<string, unknown>),
      decode: (bytes) => decode(type(), bytes) as T,
    };
  };
}

/** Converts a `bytes` field to a UUID. Throws ProtobufError if it has the wrong length. */
export function uuidField(bytes: Buffer, name: string): Uuid {
  if (bytes.length === UUID_BYTES) return uuidFromBytes(bytes);
  throw new ProtobufError(`${name} has ${bytes.length} bytes instead of ${UUID_BYTES}`);
}

/** Maps Kafka's -1 for "no epoch" or "no offset" to an absent optional field. */
export function absentIfNone(value: number): number | null {
  return value === -1 ? null : value;
}

function loadSchema(schema: INamespace): protobuf.Root {
  const root = protobuf.Root.fromJSON(schema);
  root.resolveAll();
  return root;
}

function encode(type: Type, message: Record<string, unknown>): Buffer {
  assertEncodable(type, message);
  // Under Node, protobufjs writes into a Buffer.
  return type.encode(message).finish() as Buffer;
}

/** protobufjs would silently wrap an integer that does not fit its field, and omit an inherited property. */
function assertEncodable(type: Type, message: Record<string, unknown>): void {
  for (const field of type.fieldsArray) {
    const value = message[field.name];
    if (value === undefined || value === null) continue;
    assert(Object.hasOwn(message, field.name), "a field is an own property");
    if (!field.repeated) assertValueEncodable(field, value);
    else for (const element of value as readonly unknown[]) assertValueEncodable(field, element);
  }
}

function assertValueEncodable(field: Field, value: unknown): void {
  if (field.resolvedType instanceof protobuf.Type) {
    assertEncodable(field.resolvedType, value as Record<string, unknown>);
  } else if (typeof value === "number") {
    const max = field.type === "uint32" ? MAX_UINT32 : Number.MAX_SAFE_INTEGER;
    assert(Number.isInteger(value) && value >= 0 && value <= max, "an integer fits its field");
  }
}

function decode(type: Type, bytes: Buffer): unknown {
  try {
    validate(type, bytes, { embeddedCount: 0 });
    return type.toObject(type.decode(bytes), PLAIN_OBJECT);
  } catch (error) {
    if (error instanceof ProtobufError) throw error;
    // protobufjs reports malformed input as a plain Error or RangeError.
    throw new ProtobufError(`malformed ${type.name}: ${String(error)}`, { cause: error });
  }
}

/**
 * Scans a message before the decoder allocates anything for it. The decoder alone would build any
 * number of objects, ignore wire types, and round integers above 2^53.
 */
function validate(type: Type, bytes: Uint8Array, total: { embeddedCount: number }): void {
  const reader = protobuf.Reader.create(bytes);
  let fieldCount = 0;
  while (reader.pos < reader.len) {
    const tag = reader.uint32();
    if (tag >>> 3 === 0) throw new ProtobufError(`${type.name} has a field with number 0`);
    const field = type.fieldsById[tag >>> 3];
    if (field === undefined) skipUnknown(reader, tag & 7);
    fieldCount += field === undefined ? 1 : validateField(field, tag & 7, reader, total);
    if (fieldCount > MAX_FIELDS) {
      throw new ProtobufError(`${type.name} has more than ${MAX_FIELDS} fields`);
    }
  }
}

/** Scans one field. Returns how many fields it counts as: a packed field counts once per element. */
function validateField(
  field: Field,
  wireType: number,
  reader: Reader,
  total: { embeddedCount: number },
): number {
  const isVarint = VARINT_TYPES.has(field.type);
  if (isVarint && field.repeated && wireType === WIRE_TYPE.lengthDelimited) {
    const packed = protobuf.Reader.create(reader.bytes());
    let count = 0;
    for (; packed.pos < packed.len && count <= MAX_FIELDS; count += 1)
      validateVarint(field, packed);
    return Math.max(1, count);
  }
  if (wireType !== (isVarint ? WIRE_TYPE.varint : WIRE_TYPE.lengthDelimited)) {
    throw new ProtobufError(`field ${field.name} has the wrong wire type ${wireType}`);
  }
  if (isVarint) {
    validateVarint(field, reader);
  } else if (field.resolvedType instanceof protobuf.Type) {
    total.embeddedCount += 1;
    if (total.embeddedCount > MAX_EMBEDDED_MESSAGES) {
      throw new ProtobufError(`more than ${MAX_EMBEDDED_MESSAGES} embedded messages`);
    }
    validate(field.resolvedType, reader.bytes(), total);
  } else {
    reader.skip(reader.uint32());
  }
  return 1;
}

/** Reads with the same method as the decoder, so that both agree on where the next field starts. */
function validateVarint(field: Field, reader: Reader): void {
  if (field.type !== "uint64") {
    if (reader.uint32() > MAX_INT32) {
      throw new ProtobufError(`field ${field.name} is larger than 2^31 - 1`);
    }
  } else if (reader.uint64().high >>> 21 !== 0) {
    throw new ProtobufError(`field ${field.name} is larger than 2^53 - 1`);
  }
  if (reader.pos > reader.len) throw new ProtobufError(`field ${field.name} is truncated`);
}

/** Skips a field that a newer version has added. Groups do not exist in proto3. */
function skipUnknown(reader: Reader, wireType: number): void {
  if (!Object.values<number>(WIRE_TYPE).includes(wireType)) {
    throw new ProtobufError(`unsupported wire type ${wireType}`);
  }
  reader.skipType(wireType);
}
