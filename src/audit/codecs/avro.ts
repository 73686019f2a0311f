import avro, { type Type, type types } from "avsc";
import type { Schema } from "../../timeline/run-events.ts";
import { rewrite, unescaped } from "./avro-schema.ts";
import { integerOf, isObject, mapValues, Mismatch, type ParsedSchema } from "./codec.ts";
import { referencesOf } from "./references.ts";

const MAX_READS_PER_BYTE = 16;
const MAX_LONG = 2n ** 63n - 1n;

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
    wrapUnions: true,
    logicalTypes: { decimal: Decimal, uuid: Uuid },
    typeHook(each: avro.Schema, inherited: unknown) {
      const json: unknown = each;
      if (isObject(json) && json["type"] === "array") return new LimitedArray(each, inherited);
      return (isObject(json) ? json["type"] : json) === "long" ? LONG : undefined;
    },
  };
  const referenced = referencesOf(schema).map((each) => each.schema.text);
  const { json, defaults } = rewrite(schema.text, referenced);
  // avsc validates the schema.
  const type = avro.Type.forSchema(json as avro.Schema, options);
  // Confluent's serializers write a value of the schema "bytes" without its length.
  const isRaw = type.typeName === "bytes";
  const text = JSON.stringify(json);
  const hasEscapes = unescaped(text) !== text;
  return {
    encoderOf() {
      if (isRaw) throw new Error('the schema "bytes" has no structure to encode');
      const source = { defaults, isDefault: false };
      return { encode: (value) => type.toBuffer(convert(type, JSON.parse(value), "", source)) };
    },
    decode(bytes) {
      if (isRaw) return bytes;
      const value: unknown = type.fromBuffer(withLimitedReads(bytes));
      return hasEscapes ? withWrittenNames(value) : value;
    },
  };
}

/** Restores the names of fields, branches and symbols in a decoded value. */
function withWrittenNames(value: unknown): unknown {
  if (typeof value === "string") return unescaped(value);
  if (Array.isArray(value)) return value.map(withWrittenNames);
  if (!isObject(value) || Buffer.isBuffer(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, each]) => [unescaped(name), withWrittenNames(each)]),
  );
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

/** The origin of a JSON value, and the defaults of its schema. */
interface Source {
  readonly defaults: ReadonlyMap<string, unknown>;
  /** Whether it is a field's default. That has the underlying type of a logical type, and names no branch of a union. */
  readonly isDefault: boolean;
}

/** Converts plain JSON to the value that avsc encodes. */
function convert(type: Type, json: unknown, path: string, source: Source): unknown {
  if (type instanceof avro.types.WrappedUnionType) return convertUnion(type, json, path, source);
  if (type instanceof avro.types.RecordType && isObject(json))
    return convertRecord(type, json, path, source);
  if (type instanceof avro.types.ArrayType && Array.isArray(json))
    return json.map((each, index) => convert(type.itemsType, each, `${path}[${index}]`, source));
  if (type instanceof avro.types.MapType && isObject(json))
    return mapValues(json, (each, key) =>
      convert(type.valuesType as Type, each, `${path}.${key}`, source),
    );
  return source.isDefault ? convertDefault(type, json, path) : convertScalar(type, json, path);
}

function convertScalar(type: Type, json: unknown, path: string): unknown {
  let value = json ?? null;
  if (type === LONG) value = integerOf(json) ?? null;
  else if (type instanceof avro.types.EnumType)
    value = type.symbols.find((symbol) => unescaped(symbol) === json) ?? null;
  else if (typeof json === "string" && avro.Type.isType(type, "bytes", "fixed"))
    value = Buffer.from(json, "latin1");
  if (type.isValid(value)) return value;
  throw Mismatch.ofType(path, nameOf(type), json);
}

function convertDefault(type: Type, json: unknown, path: string): unknown {
  if (type instanceof avro.types.LogicalType) {
    const { underlyingType } = type;
    return type.fromBuffer(underlyingType.toBuffer(convertScalar(underlyingType, json, path)));
  }
  // JSON.parse rounds the max long up.
  if (type === LONG && typeof json === "number" && Number.isInteger(json))
    return json >= MAX_LONG ? MAX_LONG : BigInt(json);
  // Java reads a text such as "NaN" as a number.
  if (typeof json === "string" && avro.Type.isType(type, "float", "double")) return Number(json);
  return convertScalar(type, json, path);
}

function convertRecord(
  record: types.RecordType,
  json: Record<string, unknown>,
  path: string,
  source: Source,
) {
  const names = record.fields.map(({ name }) => unescaped(name));
  const unknown = Object.keys(json).find((name) => !names.includes(name));
  if (unknown !== undefined && !source.isDefault)
    throw Mismatch.ofName(`${path}.${unknown}`, names);
  const valueOf = ({ name, type }: types.Field): unknown => {
    const key = unescaped(name);
    const inner = `${path}.${key}`;
    if (Object.hasOwn(json, key)) return convert(type, json[key], inner, source);
    try {
      const fallback = source.defaults.get(`${record.name}.${name}`);
      return convert(type, fallback, inner, { ...source, isDefault: true });
    } catch {
      // A default that does not fit its field counts as none.
      return convert(type, undefined, inner, source);
    }
  };
  return Object.fromEntries(record.fields.map((field) => [field.name, valueOf(field)]));
}

/** Takes the branch that the value names, as in Avro's JSON encoding, or else the first that fits. */
function convertUnion(
  union: types.WrappedUnionType,
  json: unknown,
  path: string,
  source: Source,
): unknown {
  const wrap = (branch: Type, value: unknown) => {
    const converted = convert(branch, value, path, source);
    return converted === null ? null : { [String(branch.branchName)]: converted };
  };
  const chosen = source.isDefault ? undefined : chosenBranchOf(union, json);
  if (chosen !== undefined) return wrap(...chosen);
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

function chosenBranchOf(union: types.WrappedUnionType, json: unknown): [Type, unknown] | undefined {
  const entries = isObject(json) ? Object.entries(json) : [];
  const [name, value] = entries[0] ?? [];
  const named = union.types.find(({ branchName }) => unescaped(String(branchName)) === name);
  if (named !== undefined && entries.length === 1) return [named, value];
  // Digits in quotes are a long only if they cannot be a string.
  const string = union.types.find(({ typeName }) => typeName === "string");
  return string !== undefined && typeof json === "string" ? [string, json] : undefined;
}

function nameOf(type: Type): string {
  if (type instanceof avro.types.WrappedUnionType) return type.types.map(nameOf).join(" or ");
  if (type instanceof avro.types.EnumType) return `one of ${unescaped(type.symbols.join(", "))}`;
  const name = type === LONG ? "long" : type.typeName.replace(/^logical:/, "");
  return name === "null" ? name : `of type ${name}`;
}
