import avro, { type Type, type types } from "avsc";
import type { Schema } from "../timeline/run-events.ts";
import { integerOf, isObject, mapValues, Mismatch, type ParsedSchema } from "./codec.ts";
import { referencesOf } from "./references.ts";

const MAX_READS_PER_BYTE = 16;

/** avsc's own type throws above 2^53. */
const LONG = avro.types.LongType.__with({
  fromBuffer: (bytes: Buffer) => bytes.readBigInt64LE(),
  toBuffer(value: bigint) {
    const bytes = Buffer.allocUnsafe(8);
    bytes.writeBigInt64LE(value);
    return bytes;
  },
  fromJSON: (value: number) => BigInt.asIntN(64, BigInt(value)),
  toJSON: Number,
  isValid: (value: unknown) => typeof value === "bigint" && BigInt.asIntN(64, value) === value,
  compare: (a: bigint, b: bigint) => Math.sign(Number(a - b)),
});

/** A number, which is stored without its point as a big-endian integer in two's complement. */
class Decimal extends avro.types.LogicalType {
  readonly #scale: number;
  readonly #size: number | undefined;

  constructor(schema: avro.Schema & { scale?: number; size?: number }, options: unknown) {
    super(schema, options);
    this.#scale = schema.scale ?? 0;
    this.#size = schema.size;
  }

  protected override _fromValue(bytes: Buffer): string {
    const unscaled = BigInt.asIntN(8 * bytes.length, BigInt(`0x0${bytes.toString("hex")}`));
    const digits = String(unscaled < 0 ? -unscaled : unscaled).padStart(this.#scale + 1, "0");
    const point = digits.length - this.#scale;
    const fraction = this.#scale === 0 ? "" : `.${digits.slice(point)}`;
    return `${unscaled < 0 ? "-" : ""}${digits.slice(0, point)}${fraction}`;
  }

  protected override _toValue(value: unknown): Buffer | undefined {
    const [, whole, fraction = ""] = /^(-?\d+)(?:\.(\d+))?$/.exec(String(value)) ?? [];
    if (whole === undefined || fraction.length > this.#scale) return undefined;
    const unscaled = BigInt(whole + fraction.padEnd(this.#scale, "0"));
    let size = this.#size ?? 1;
    while (BigInt.asIntN(8 * size, unscaled) !== unscaled) size += 1;
    const hex = BigInt.asUintN(8 * size, unscaled).toString(16);
    return Buffer.from(hex.padStart(2 * size, "0"), "hex");
  }
}

/** A UUID in 16 bytes. */
class Uuid extends avro.types.LogicalType {
  protected override _fromValue(bytes: Buffer): string {
    return bytes.toString("hex").replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  }

  protected override _toValue(value: unknown): Buffer | undefined {
    return typeof value === "string" ? Buffer.from(value.replaceAll("-", ""), "hex") : undefined;
  }
}

/** The methods of avsc's reader that an array needs. */
interface Tap {
  readLong(): number;
  skipLong(): void;
  isValid(): boolean;
}

/** avsc's own type allocates the length that the bytes claim, and fills it without a read if the items take no bytes. */
class LimitedArray extends avro.types.ArrayType {
  _read(tap: Tap): unknown[] {
    // Every type of avsc has this method, which its declarations leave out.
    const itemsType = this.itemsType as Type & { _read(tap: Tap): unknown };
    const items: unknown[] = [];
    for (let count = tap.readLong(); count !== 0; count = tap.readLong()) {
      // A negative count is followed by the size of its block.
      if (count < 0) tap.skipLong();
      // The check for the end of the bytes counts as a read.
      for (let left = Math.abs(count); left > 0 && tap.isValid(); left -= 1)
        items.push(itemsType._read(tap));
    }
    return items;
  }
}

/** Any other logical type has the values of its underlying type, such as milliseconds. */
export function parse(schema: Schema): ParsedSchema {
  const options = {
    registry: {},
    wrapUnions: true,
    logicalTypes: { decimal: Decimal, "fixed-uuid": Uuid },
    typeHook(each: avro.Schema, inherited: unknown) {
      const json: unknown = each;
      if (isObject(json) && json["type"] === "array") return new LimitedArray(each, inherited);
      return (isObject(json) ? json["type"] : json) === "long" ? LONG : undefined;
    },
  };
  const typeOf = ({ text }: Schema): Type =>
    // avsc validates the schema.
    avro.Type.forSchema(JSON.parse(text, markFixedUuid) as avro.Schema, options);
  for (const reference of referencesOf(schema)) typeOf(reference.schema);
  const type = typeOf(schema);
  // Confluent's serializers write a value of the schema "bytes" without its length.
  if (type.typeName === "bytes") throw new Error('the schema "bytes" has no structure to encode');
  return {
    encoderOf: () => ({ encode: (json) => type.toBuffer(convert(type, JSON.parse(json), "")) }),
    decode: (bytes): unknown => type.fromBuffer(withLimitedReads(bytes)),
  };
}

/** avsc notices the end of the bytes only afterwards, so a corrupt length of an array or map could keep it busy for hours. */
function withLimitedReads(bytes: Buffer): Buffer {
  let readsLeft = MAX_READS_PER_BYTE * (bytes.length + 1);
  return new Proxy(bytes, {
    get(_, name): unknown {
      if (--readsLeft < 0) throw new Error("a length exceeds the record");
      const value: unknown = Reflect.get(bytes, name);
      return typeof value === "function" ? value.bind(bytes) : value;
    },
  });
}

/** The logical type `uuid` is also that of a string, which needs no conversion. */
function markFixedUuid(_key: string, value: unknown): unknown {
  const isFixedUuid =
    isObject(value) && value["type"] === "fixed" && value["logicalType"] === "uuid";
  return isFixedUuid ? { ...value, logicalType: "fixed-uuid" } : value;
}

/** Converts plain JSON to the value that avsc encodes. */
function convert(type: Type, json: unknown, path: string): unknown {
  if (type instanceof avro.types.WrappedUnionType) return convertUnion(type, json, path);
  if (type instanceof avro.types.RecordType && isObject(json))
    return convertRecord(type, json, path);
  if (type instanceof avro.types.ArrayType && Array.isArray(json))
    return json.map((each, index) => convert(type.itemsType, each, `${path}[${index}]`));
  if (type instanceof avro.types.MapType && isObject(json))
    return mapValues(json, (each, key) => convert(type.valuesType as Type, each, `${path}.${key}`));
  return convertScalar(type, json, path);
}

function convertScalar(type: Type, json: unknown, path: string): unknown {
  let value = json ?? null;
  if (type === LONG) value = integerOf(json) ?? null;
  else if (typeof json === "string" && avro.Type.isType(type, "bytes", "fixed"))
    value = Buffer.from(json, "latin1");
  if (type.isValid(value)) return value;
  throw Mismatch.ofType(path, nameOf(type), json);
}

function convertRecord({ fields }: types.RecordType, json: Record<string, unknown>, path: string) {
  const names = fields.map(({ name }) => name);
  const unknown = Object.keys(json).find((name) => !names.includes(name));
  if (unknown !== undefined) throw Mismatch.ofName(`${path}.${unknown}`, names);
  const record: Record<string, unknown> = {};
  for (const field of fields) {
    const { name, type } = field;
    if (json[name] !== undefined || field.defaultValue() === undefined)
      record[name] = convert(type, json[name], `${path}.${name}`);
  }
  return record;
}

/** Takes the branch that the value names, as in Avro's JSON encoding, or else the first that fits. */
function convertUnion(union: types.WrappedUnionType, json: unknown, path: string): unknown {
  const wrap = (branch: Type, value: unknown) => {
    const converted = convert(branch, value, path);
    return converted === null ? null : { [String(branch.branchName)]: converted };
  };
  const entries = isObject(json) ? Object.entries(json) : [];
  const [name, value] = entries[0] ?? [];
  const named = union.types.find(({ branchName }) => branchName === name);
  if (named !== undefined && entries.length === 1) return wrap(named, value);
  // Digits in quotes are a long only if they cannot be a string.
  const string = union.types.find(({ typeName }) => typeName === "string");
  if (string !== undefined && typeof json === "string") return wrap(string, json);
  const errors: unknown[] = [];
  for (const branch of union.types) {
    try {
      return wrap(branch, json);
    } catch (error) {
      errors.push(error);
    }
  }
  const inner = errors
    .filter((each) => each instanceof Mismatch)
    .find((each) => each.path !== path);
  throw inner ?? Mismatch.ofType(path, nameOf(union), json);
}

function nameOf(type: Type): string {
  if (type instanceof avro.types.WrappedUnionType) return type.types.map(nameOf).join(" or ");
  if (type instanceof avro.types.EnumType) return `one of ${type.symbols.join(", ")}`;
  const name = type === LONG ? "long" : type.typeName.replace(/^logical:(fixed-)?/, "");
  return name === "null" ? name : `of type ${name}`;
}
