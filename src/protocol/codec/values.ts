import { ProtocolError } from "../errors/kafka-error.ts";
import type { FieldPlan, PrimitivePlan, StructPlan } from "./plan.ts";
import { UNKNOWN_TAGS, type UnknownTag } from "./reader.ts";
import type { Writer } from "./writer.ts";

/**
 * Value validation and unknown tag handling, shared by the compiled and the interpreted encoder.
 */

/**
 * An untyped struct, as the codecs handle it internally. Callers see the types inferred from the
 * schema.
 */
export type StructValue = Record<string, unknown> & { [UNKNOWN_TAGS]?: UnknownTag[] };

/** Throws ProtocolError "not-encodable" for the field at `path`. */
export function notEncodable(path: string, text: string): never {
  throw new ProtocolError("not-encodable", `${path}: ${text}`);
}

/** Throws ProtocolError "not-encodable" for a value that is missing or not of the expected type. */
export function badValue(path: string, value: unknown, expected: string): never {
  const shown = value === undefined ? "no value" : describe(value);
  return notEncodable(path, `expected ${expected}, got ${shown}`);
}

/**
 * Throws ProtocolError "not-encodable" for null in a field that is not nullable in this version.
 */
export function badNull(path: string): never {
  return notEncodable(path, "field is null but is not nullable in this version");
}

/**
 * Checks the value of a field that this version does not include. Throws ProtocolError unless the
 * value is undefined or the default, or the field is ignorable.
 */
export function checkAbsent(field: FieldPlan, value: unknown): void {
  if (value === undefined || field.isIgnorable || isDefault(field, value)) return;
  notEncodable(field.path, `cannot encode non-default value ${describe(value)} in this version`);
}

/** Whether the value deeply equals the field's default. */
export function isDefault(field: FieldPlan, value: unknown): boolean {
  if (value === undefined) return true;
  if (field.defaultValue !== undefined) return value === field.defaultValue;
  if (value === null) return false;
  const { type } = field;
  if (type.kind === "array") return (value as readonly unknown[]).length === 0;
  if (type.kind === "bytes") return (value as Buffer).length === 0;
  const inner = asStruct(field.path, value);
  return (
    inner[UNKNOWN_TAGS] === undefined &&
    (type as StructPlan).fields.every((one) => isDefault(one, inner[one.name]))
  );
}

/** Returns the value as a struct. Throws ProtocolError if it is not an object. */
export function asStruct(path: string, value: unknown): StructValue {
  if (typeof value !== "object" || value === null) return badValue(path, value, "a struct");
  return value as StructValue;
}

/** Returns the value as an array. Throws ProtocolError if it is not one. */
export function asArray(path: string, value: unknown): readonly unknown[] {
  if (!Array.isArray(value)) return badValue(path, value, "an array");
  return value as readonly unknown[];
}

/** Throws ProtocolError unless the value has the right type and range for `kind`. */
export function checkPrimitive(
  path: string,
  kind: PrimitivePlan["kind"] | "string" | "bytes",
  value: unknown,
): void {
  if (!IS_OF_KIND[kind](value)) badValue(path, value, kind);
}

const IS_OF_KIND: Readonly<
  Record<PrimitivePlan["kind"] | "string" | "bytes", (value: unknown) => boolean>
> = {
  bool: (value) => typeof value === "boolean",
  int8: (value) => isInteger(value, -0x80, 0x7f),
  int16: (value) => isInteger(value, -0x8000, 0x7fff),
  uint16: (value) => isInteger(value, 0, 0xffff),
  int32: (value) => isInteger(value, -0x80000000, 0x7fffffff),
  uint32: (value) => isInteger(value, 0, 0xffffffff),
  int64: (value) => Number.isSafeInteger(value),
  wideInt64: (value) => Number.isSafeInteger(value) || IS_OF_KIND.exactInt64(value),
  exactInt64: (value) => typeof value === "bigint" && BigInt.asIntN(64, value) === value,
  float64: (value) => typeof value === "number",
  uuid: (value) => typeof value === "string",
  string: (value) => typeof value === "string",
  bytes: (value) => value instanceof Uint8Array,
};

/**
 * Writes the unknown tags from `index` onward whose number is below `limit`, so that known and
 * unknown tags interleave in ascending order. Returns the index of the first tag not written.
 */
export function writeUnknownTags(
  writer: Writer,
  unknown: readonly UnknownTag[],
  index: number,
  limit: number,
): number {
  let next = index;
  for (let entry = unknown[next]; entry !== undefined && entry.tag < limit; entry = unknown[next]) {
    writer.uvarint(entry.tag);
    writer.uvarint(entry.bytes.length);
    writer.raw(entry.bytes);
    next += 1;
  }
  return next;
}

/** Returns a struct's unknown tagged fields, sorted by tag number. */
export function unknownTagsOf(value: StructValue): readonly UnknownTag[] {
  const unknown = value[UNKNOWN_TAGS];
  return unknown === undefined ? NO_TAGS : unknown.toSorted((a, b) => a.tag - b.tag);
}

const NO_TAGS: readonly UnknownTag[] = [];

function isInteger(value: unknown, min: number, max: number): boolean {
  return Number.isInteger(value) && (value as number) >= min && (value as number) <= max;
}

const MAX_SHOWN_LENGTH = 60;

function describe(value: unknown): string {
  if (typeof value === "bigint") return `${value}n`;
  if (typeof value === "object" && value !== null) return "an object";
  return String(value).slice(0, MAX_SHOWN_LENGTH);
}
