import { assert, must } from "../../base/assert.ts";
import { ZERO_UUID } from "../../base/ids.ts";
import { ProtocolError } from "../errors/kafka-error.ts";
import {
  type Field,
  type FieldKind,
  type Fields,
  includesVersion,
  type Message,
} from "./schema.ts";

/**
 * Selects how int64 fields decode. `shipped`, used in production, follows the type that the
 * schema declares. `exact`, used by the golden tests, yields bigints.
 */
export type Int64Mode = "shipped" | "exact";

/**
 * A schema type resolved for one message version. It is the only input to both the compiled and the
 * interpreted codec.
 */
export type TypePlan = PrimitivePlan | BlobPlan | ArrayPlan | StructPlan;

export interface PrimitivePlan {
  readonly kind: Exclude<FieldKind, "string" | "bytes" | "array" | "struct">;
}

export interface BlobPlan {
  readonly kind: "string" | "bytes";
  /** Whether the length is an unsigned varint that holds length + 1, with 0 for null. */
  readonly isCompact: boolean;
}

export interface ArrayPlan {
  readonly kind: "array";
  readonly isCompact: boolean;
  readonly element: TypePlan;
  /**
   * Min size of one element on the wire. `elementHeapBytes` is its min size in memory once decoded.
   */
  readonly elementWireBytes: number;
  readonly elementHeapBytes: number;
}

export interface StructPlan {
  readonly kind: "struct";
  /** All fields in schema order, which is also the key order of the decoded object. */
  readonly fields: readonly FieldPlan[];
  /** The untagged fields present in this version, in wire order. */
  readonly ordinary: readonly FieldPlan[];
  /** The tagged fields present in this version, by ascending tag. */
  readonly tagged: readonly FieldPlan[];
  readonly absent: readonly FieldPlan[];
  readonly isFlexible: boolean;
}

export interface FieldPlan {
  readonly name: string;
  /** The field's dotted path, starting with the message name. Used in error messages. */
  readonly path: string;
  readonly type: TypePlan;
  readonly isNullable: boolean;
  readonly isIgnorable: boolean;
  /** Whether encoding rejects an undefined value. */
  readonly isRequired: boolean;
  readonly tag: number | null;
  /**
   * The default, if it is null or a primitive. Undefined means an empty array, empty bytes, or a
   * struct of defaults.
   */
  readonly defaultValue: DefaultValue | undefined;
}

export type DefaultValue = null | boolean | number | bigint | string;

/**
 * Resolves a message schema for one version. Throws ProtocolError "unsupported-version" if the
 * message has no such version.
 */
export function planMessage(message: Message, version: number, mode: Int64Mode): StructPlan {
  if (!includesVersion(message.versions, version)) {
    throw new ProtocolError(
      "unsupported-version",
      `${message.name} does not support version ${version}`,
    );
  }
  const isFlexible = message.flexible !== null && includesVersion(message.flexible, version);
  return planStruct(message.fields, { version, isFlexible, mode, path: message.name });
}

/** Returns a new default value for the field, in decoded form. */
export function defaultOf(field: FieldPlan): unknown {
  if (field.defaultValue !== undefined) return field.defaultValue;
  const { type } = field;
  if (type.kind === "array") return [];
  if (type.kind === "bytes") return EMPTY_BYTES;
  assert(type.kind === "struct", "every other kind has a primitive default");
  return Object.fromEntries(type.fields.map((inner) => [inner.name, defaultOf(inner)]));
}

/**
 * The buffer shared by all empty byte fields. Sharing is safe because it has no content to modify.
 */
export const EMPTY_BYTES: Buffer = Buffer.alloc(0);

interface Scope {
  readonly version: number;
  readonly isFlexible: boolean;
  readonly mode: Int64Mode;
  readonly path: string;
}

function planStruct(fields: Fields, scope: Scope): StructPlan {
  const ordinary: FieldPlan[] = [];
  const tagged: FieldPlan[] = [];
  const absent: FieldPlan[] = [];
  const all: FieldPlan[] = [];
  for (const [name, field] of Object.entries(fields)) {
    const { versions, tag } = field.options;
    const isPresent = versions === undefined || includesVersion(versions, scope.version);
    const plan = planField(name, field, { ...scope, path: `${scope.path}.${name}` });
    all.push(plan);
    if (!isPresent) absent.push(plan);
    else if (tag === undefined) ordinary.push(plan);
    else tagged.push(plan);
  }
  assert(tagged.length === 0 || scope.isFlexible, "only flexible versions have tagged fields");
  tagged.sort(
    (a, b) => must(a.tag, "a tagged field has a tag") - must(b.tag, "a tagged field has a tag"),
  );
  return { kind: "struct", fields: all, ordinary, tagged, absent, isFlexible: scope.isFlexible };
}

function planField(name: string, field: Field, scope: Scope): FieldPlan {
  const { nullable, ignorable, tag } = field.options;
  const type = planType(field, scope);
  return {
    name,
    path: scope.path,
    type,
    isNullable:
      nullable === true || (nullable !== undefined && includesVersion(nullable, scope.version)),
    isIgnorable: ignorable === true,
    isRequired: field.options.default === undefined && ignorable !== true && tag === undefined,
    tag: tag ?? null,
    defaultValue: planDefault(field, type),
  };
}

function planType(field: Field, scope: Scope): TypePlan {
  const isCompact = scope.isFlexible && field.options.isClassic !== true;
  switch (field.kind) {
    case "array": {
      const element = planType(must(field.element, "an array has an element type"), scope);
      return {
        kind: "array",
        isCompact,
        element,
        elementWireBytes: wireBytes(element),
        elementHeapBytes: heapBytes(element),
      };
    }
    case "struct":
      return planStruct(must(field.fields, "a struct has fields"), scope);
    case "string":
    case "bytes":
      return { kind: field.kind, isCompact };
    case "int64":
    case "wideInt64":
      return { kind: scope.mode === "exact" ? "exactInt64" : field.kind };
    default:
      return { kind: field.kind };
  }
}

function planDefault(field: Field, type: TypePlan): DefaultValue | undefined {
  const given = field.options.default as DefaultValue | undefined;
  if (type.kind === "array" || type.kind === "struct" || type.kind === "bytes") {
    assert(
      given === undefined || given === null,
      "an array, struct or bytes field defaults to null or empty",
    );
    return given;
  }
  if (given === undefined) return ZERO_BY_KIND[type.kind];
  return type.kind === "exactInt64" ? BigInt(given as number | bigint) : given;
}

const ZERO_BY_KIND: Readonly<Record<PrimitivePlan["kind"] | "string", DefaultValue>> = {
  bool: false,
  int8: 0,
  int16: 0,
  uint16: 0,
  int32: 0,
  uint32: 0,
  int64: 0,
  wideInt64: 0,
  exactInt64: 0n,
  float64: 0,
  uuid: ZERO_UUID,
  string: "",
};

/** The wire size of each fixed-size type, in bytes. */
export const FIXED_BYTES: Readonly<Record<PrimitivePlan["kind"], number>> = {
  bool: 1,
  int8: 1,
  int16: 2,
  uint16: 2,
  int32: 4,
  uint32: 4,
  int64: 8,
  wideInt64: 8,
  exactInt64: 8,
  float64: 8,
  uuid: 16,
};

/** Returns the min size of a value on the wire, in bytes. */
function wireBytes(type: TypePlan): number {
  switch (type.kind) {
    case "string":
      return type.isCompact ? 1 : 2;
    case "bytes":
    case "array":
      return type.isCompact ? 1 : 4;
    case "struct":
      return type.ordinary.reduce(
        (sum, { type: inner, isNullable }) =>
          // A null struct takes one byte.
          sum + (isNullable && inner.kind === "struct" ? 1 : wireBytes(inner)),
        type.isFlexible ? 1 : 0,
      );
    default:
      return FIXED_BYTES[type.kind];
  }
}

const POINTER_BYTES = 8;

/** Estimates the min V8 heap size of a decoded value, for the decoder's allocation budget. */
function heapBytes(type: TypePlan): number {
  switch (type.kind) {
    case "string":
      return POINTER_BYTES + 24;
    case "bytes":
      return POINTER_BYTES + 104;
    case "uuid":
      return POINTER_BYTES + 40;
    case "array":
      return POINTER_BYTES + 32;
    case "struct":
      return type.fields.reduce((sum, field) => sum + heapBytes(field.type), POINTER_BYTES + 24);
    case "int64":
    case "wideInt64":
    case "exactInt64":
    case "float64":
      return POINTER_BYTES + 16;
    default:
      return POINTER_BYTES;
  }
}
