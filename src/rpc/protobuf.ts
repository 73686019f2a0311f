import protobuf, {
  type INamespace,
  type Reader,
  type Type,
  type Writer,
} from "protobufjs/light.js";
import { assert } from "../base/assert.ts";
import { type Uuid, UUID_BYTES, uuidFromBytes } from "../base/ids.ts";
import { uvarintBytes } from "../protocol/codec/uvarint.ts";

// The runtime of the `*.generated.ts` files. protobufjs compiles an encoder and a decoder from each
// schema. This file adds the size and range checks that protobufjs does not have.
//
// protobufjs needs no `protoc`, and decodes `bytes` fields as views of the input. The alternatives copy more often, or
// require a native compiler. We ship only version 8, whose parser the schema registry needs. grpc-js depends
// on version 7 through `@grpc/proto-loader`, which is not bundled, and which the tests use as an independent peer.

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
const MAX_VARINT_BYTES = 10;

/** A field that is set is written even if it is zero or empty, and a string is not scanned for invalid UTF-8. */
const FEATURES = { field_presence: "EXPLICIT", utf8_validation: "NONE" };

const WIRE_TYPE = { varint: 0, fixed64: 1, lengthDelimited: 2, fixed32: 5 } as const;
const VARINT_TYPES: ReadonlySet<string> = new Set(["uint32", "uint64", "bool"]);
const PLAIN_OBJECT = { longs: Number, defaults: true };

/**
 * What the checks need to know about a message type. They run for every replicated batch, and
 * protobufjs's reflection objects are too slow to consult that often.
 */
interface Layout {
  readonly type: Type;
  readonly fields: Field[];
  readonly fieldsById: (Field | undefined)[];
}

interface Field {
  readonly name: string;
  readonly tagBytes: number;
  readonly isRepeated: boolean;
  readonly isVarint: boolean;
  readonly isUint64: boolean;
  /** The layout of an embedded message, or null for a scalar. */
  readonly embedded: Layout | null;
}

/** Returns a factory for the codecs of a schema. Each is compiled on first use, to keep startup fast. */
export function codecFactory(schema: INamespace): <T>(name: string) => MessageCodec<T> {
  let root: protobuf.Root | undefined;
  return <T>(name: string): MessageCodec<T> => {
    let cached: Layout | undefined;
    const layout = (): Layout =>
      (cached ??= layoutOf((root ??= loadSchema(schema)).lookupType(name)));
    return {
      encode: (message) => encode(layout(), message as Record<string, unknown>),
      decode: (bytes) => decode(layout(), bytes) as T,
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

function loadSchema({ nested = {} }: INamespace): protobuf.Root {
  const root = new protobuf.Root();
  for (const [name, type] of Object.entries(nested))
    root.addJSON({ [name]: { ...type, options: { features: FEATURES } } });
  root.resolveAll();
  return root;
}

/** Builds the layout of a type. `known` ends the recursion for a message that embeds itself. */
function layoutOf(type: Type, known = new Map<Type, Layout>()): Layout {
  const layout: Layout = { type, fields: [], fieldsById: [] };
  known.set(type, layout);
  // The encoder writes the fields in this order.
  const fields = type.fieldsArray.toSorted((a, b) => a.id - b.id);
  for (const { id, name, repeated, type: typeName, resolvedType } of fields) {
    const isMessage = resolvedType instanceof protobuf.Type;
    const field = {
      name,
      tagBytes: uvarintBytes(id * 8),
      isRepeated: repeated,
      isVarint: VARINT_TYPES.has(typeName),
      isUint64: typeName === "uint64",
      embedded: isMessage ? (known.get(resolvedType) ?? layoutOf(resolvedType, known)) : null,
    };
    layout.fields.push(field);
    layout.fieldsById[id] = field;
  }
  return layout;
}

/**
 * A writer that is told the sizes beforehand. protobufjs's own would copy the records again whenever its buffer grows, and
 * move them to insert the length of each enclosing message.
 */
class SizedWriter extends protobuf.BufferWriter {
  readonly #lengths: readonly number[];
  #forkCount = 0;

  /** `lengths` are those of the embedded messages, in the order in which they begin. */
  constructor(sizeBytes: number, lengths: readonly number[]) {
    super();
    // The writer reserves the max size of each varint.
    const capacity = sizeBytes + MAX_VARINT_BYTES;
    if (capacity > this.buf.length) this.buf = Buffer.allocUnsafe(capacity);
    this.#lengths = lengths;
  }

  override fork(): Writer {
    return this.uint32(this.#lengths[this.#forkCount++] ?? 0);
  }

  override ldelim(): Writer {
    return this;
  }
}

function encode(layout: Layout, message: Record<string, unknown>): Buffer {
  const lengths: number[] = [];
  const sizeBytes = measure(layout, message, lengths);
  const bytes = layout.type.encode(message, new SizedWriter(sizeBytes, lengths)).finish(true);
  assert(bytes.length === sizeBytes, "a message has its measured size");
  // Under Node, protobufjs writes into a Buffer.
  return bytes as Buffer;
}

/**
 * Returns the encoded size of a message, and appends those of its embedded messages to `lengths`. It also checks the fields:
 * protobufjs would silently wrap an integer that does not fit, and omit an inherited property.
 */
function measure({ fields }: Layout, message: Record<string, unknown>, lengths: number[]): number {
  let sizeBytes = 0;
  for (const field of fields) {
    const value = message[field.name];
    if (value === undefined || value === null) continue;
    assert(Object.hasOwn(message, field.name), "a field is an own property");
    sizeBytes += field.isRepeated
      ? measureRepeated(field, value as readonly unknown[], lengths)
      : field.tagBytes + measureValue(field, value, lengths);
  }
  return sizeBytes;
}

function measureRepeated(field: Field, values: readonly unknown[], lengths: number[]): number {
  let sizeBytes = 0;
  for (const value of values) sizeBytes += measureValue(field, value, lengths);
  const isPacked = field.isVarint && values.length > 0;
  return (
    sizeBytes +
    (isPacked ? field.tagBytes + uvarintBytes(sizeBytes) : field.tagBytes * values.length)
  );
}

function measureValue(field: Field, value: unknown, lengths: number[]): number {
  if (typeof value === "boolean") return 1;
  if (typeof value === "number") {
    const max = field.isUint64 ? Number.MAX_SAFE_INTEGER : MAX_UINT32;
    assert(Number.isInteger(value) && value >= 0 && value <= max, "an integer fits its field");
    return uvarintBytes(value);
  }
  let length: number;
  if (field.embedded === null) {
    length = Buffer.byteLength(value as string | Buffer);
  } else {
    const index = lengths.push(0) - 1;
    length = measure(field.embedded, value as Record<string, unknown>, lengths);
    lengths[index] = length;
  }
  return uvarintBytes(length) + length;
}

function decode(layout: Layout, bytes: Buffer): unknown {
  const { type } = layout;
  try {
    validate(layout, readerOf(bytes), { embeddedCount: 0 });
    return type.toObject(type.decode(readerOf(bytes)), PLAIN_OBJECT);
  } catch (error) {
    if (error instanceof ProtobufError) throw error;
    // protobufjs reports malformed input as a plain Error or RangeError.
    throw new ProtobufError(`malformed ${type.name}: ${String(error)}`, { cause: error });
  }
}

/** Returns a reader that decodes a uint64 as a number. protobufjs would allocate three objects for it. */
function readerOf(bytes: Uint8Array): Reader {
  return Object.assign(protobuf.Reader.create(bytes), { uint64: readUint64 });
}

/** Reads a varint. The result is exact up to 2^53 - 1, and is never rounded down into that range. */
function readUint64(this: Reader): number {
  const end = Math.min(this.len, this.pos + MAX_VARINT_BYTES);
  for (let value = 0, scale = 1; this.pos < end; scale *= 0x80) {
    const byte = this.buf[this.pos] ?? 0;
    this.pos += 1;
    value += (byte & 0x7f) * scale;
    if (byte < 0x80) return value;
  }
  throw new ProtobufError("a varint is truncated or too long");
}

/**
 * Scans a message before the decoder allocates anything for it. The decoder alone would build any
 * number of objects, ignore wire types, and round integers above 2^53.
 */
function validate(
  { type, fieldsById }: Layout,
  reader: Reader,
  total: { embeddedCount: number },
): void {
  let fieldCount = 0;
  while (reader.pos < reader.len) {
    const tag = reader.uint32();
    if (tag >>> 3 === 0) throw new ProtobufError(`${type.name} has a field with number 0`);
    const field = fieldsById[tag >>> 3];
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
  const { isVarint } = field;
  if (isVarint && field.isRepeated && wireType === WIRE_TYPE.lengthDelimited) {
    const packed = readerOf(reader.bytes());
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
  } else if (field.embedded !== null) {
    total.embeddedCount += 1;
    if (total.embeddedCount > MAX_EMBEDDED_MESSAGES) {
      throw new ProtobufError(`more than ${MAX_EMBEDDED_MESSAGES} embedded messages`);
    }
    const outerEnd = reader.len;
    const sizeBytes = reader.uint32();
    if (reader.pos + sizeBytes > outerEnd)
      throw new ProtobufError(`field ${field.name} is truncated`);
    reader.len = reader.pos + sizeBytes;
    validate(field.embedded, reader, total);
    reader.len = outerEnd;
  } else {
    reader.skip(reader.uint32());
  }
  return 1;
}

/** Reads with the same method as the decoder, so that both agree on where the next field starts. */
function validateVarint(field: Field, reader: Reader): void {
  if (!field.isUint64) {
    if (reader.uint32() > MAX_INT32) {
      throw new ProtobufError(`field ${field.name} is larger than 2^31 - 1`);
    }
  } else if (readUint64.call(reader) > Number.MAX_SAFE_INTEGER) {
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
