import type { Uuid } from "../../base/ids.ts";
import type { WideInt64 } from "../../base/int64.ts";

/** A version range in the notation of Kafka's JSON schemas: `"3+"`, `"0-12"` or `"7"`. */
export type VersionText = `${number}+` | `${number}-${number}` | `${number}`;

export type PrimitiveKind =
  | "bool"
  | "int8"
  | "int16"
  | "uint16"
  | "int32"
  | "uint32"
  | "int64"
  | "wideInt64"
  | "exactInt64"
  | "float64"
  | "string"
  | "bytes"
  | "uuid";

export type FieldKind = PrimitiveKind | "array" | "struct";

/** The attributes of a field in Kafka's JSON schemas, other than its type. */
export interface FieldOptions<T> {
  /** The versions that include the field. Defaults to all. */
  readonly versions?: VersionText;
  /** The versions in which the field may be null. `true` means all versions that include it. */
  readonly nullable?: VersionText | true;
  /**
   * The value used when the field is omitted or not in the version. Without it, the default is
   * zero, empty or false.
   */
  readonly default?: T | null;
  /**
   * If set, a non-default value is silently dropped when encoding a version that lacks the field.
   */
  readonly ignorable?: true;
  /**
   * The tag number of a tagged field (KIP-482). It is written only when it differs from its
   * default.
   */
  readonly tag?: number;
  /**
   * If set, the field keeps its non-compact (int16 or int32) length prefix even in flexible
   * versions.
   */
  readonly isClassic?: true;
}

/**
 * One field of a message schema. It is immutable and may be shared between structs. `decoded`,
 * `encodable` and `isOptional` exist only for type inference.
 */
export class Field<Decoded = unknown, Encodable = unknown, IsOptional extends boolean = boolean> {
  declare readonly decoded: Decoded;
  declare readonly encodable: Encodable;
  declare readonly isOptional: IsOptional;
  readonly kind: FieldKind;
  readonly options: FieldOptions<unknown>;
  /** The members of a struct field. Null for other kinds. */
  readonly fields: Fields | null;
  /** The element type of an array field. Null for other kinds. */
  readonly element: Field | null;

  constructor(
    kind: FieldKind,
    options: FieldOptions<unknown>,
    fields: Fields | null = null,
    element: Field | null = null,
  ) {
    this.kind = kind;
    this.options = options;
    this.fields = fields;
    this.element = element;
  }
}

/** The fields of a struct by name, in wire order. */
export type Fields = Readonly<Record<string, Field>>;

/** The schema of a protocol message or stored record, covering all its versions. */
export interface Message<F extends Fields = Fields> {
  readonly name: string;
  /** The API key of a request or response, or the type of a record. Null if it has neither. */
  readonly apiKey: number | null;
  readonly versions: VersionText;
  /**
   * The flexible versions, which use compact lengths and tagged fields (KIP-482). Null if there are
   * none.
   */
  readonly flexible: VersionText | null;
  readonly fields: F;
}

/**
 * The type of a decoded message. Every field is present; those not in the decoded version hold
 * their defaults.
 */
export type Infer<M extends Message> = DecodedFields<M["fields"]>;

/**
 * The type accepted when encoding a message. It is like Infer, but at any depth a field may be
 * omitted if it has an explicit default, is ignorable or tagged, or was removed in a later version.
 * Omitting a removed field is still an error when encoding a version that includes it.
 */
export type Encodable<M extends Message> = EncodableFields<M["fields"]>;

export type DecodedFields<F extends Fields> = { readonly [K in keyof F]: F[K]["decoded"] };

export type EncodableFields<F extends Fields> = {
  readonly [K in keyof F as F[K]["isOptional"] extends true ? never : K]: F[K]["encodable"];
} & {
  readonly [K in keyof F as F[K]["isOptional"] extends true ? K : never]?:
    | F[K]["encodable"]
    | undefined;
};

type Or<T, O> = O extends { readonly nullable: string | true } ? T | null : T;

type Optional<O> = O extends
  | { readonly default: unknown }
  | { readonly ignorable: true }
  | { readonly tag: number }
  | { readonly versions: `${number}-${number}` }
  ? true
  : false;

type Built<T, O> = Field<Or<T, O>, Or<T, O>, Optional<O>>;

/* oxlint-disable-next-line typescript/no-empty-object-type -- "no options" must infer as such. */
type None = {};

const NO_OPTIONS = {};

type Builder<T> = <const O extends FieldOptions<T> = None>(options?: O) => Built<T, O>;

function primitive<T>(kind: PrimitiveKind): Builder<T> {
  return (options) => new Field(kind, options ?? NO_OPTIONS);
}

export const bool = primitive<boolean>("bool");
export const int8 = primitive<number>("int8");
export const int16 = primitive<number>("int16");
export const uint16 = primitive<number>("uint16");
export const int32 = primitive<number>("int32");
export const uint32 = primitive<number>("uint32");
/**
 * An int64 field decoded as a number, for values that brokers assign. Values beyond ±(2^53 - 1)
 * cause a ProtocolError, so no request that clients can send may use this type.
 */
export const int64 = primitive<number>("int64");
/** An int64 field that accepts every value, and decodes to a number unless that would be inexact. */
export const wideInt64 = primitive<WideInt64>("wideInt64");
/** An int64 field that accepts every value, and always decodes to a bigint. */
export const exactInt64 = primitive<bigint>("exactInt64");
export const float64 = primitive<number>("float64");
export const string = primitive<string>("string");
/** A bytes field. It decodes to a slice of the frame, not a copy. */
export const bytes = primitive<Buffer>("bytes");
/** A field of record batches, which the codec treats as opaque bytes. */
export const records = primitive<Buffer>("bytes");
export const uuid = primitive<Uuid>("uuid");

/** Declares an array field whose elements are primitives, or structs with the given fields. */
export function array<T, E, const O extends FieldOptions<never> = None>(
  element: Field<T, E>,
  options?: O,
): Field<Or<T[], O>, Or<readonly E[], O>, Optional<O>>;
export function array<F extends Fields, const O extends FieldOptions<never> = None>(
  fields: F,
  options?: O,
): Field<Or<DecodedFields<F>[], O>, Or<readonly EncodableFields<F>[], O>, Optional<O>>;
export function array(of: Field | Fields, options: FieldOptions<unknown> = NO_OPTIONS): Field {
  const element = of instanceof Field ? of : new Field("struct", NO_OPTIONS, of);
  return new Field("array", options, null, element);
}

/** Declares a nested struct field. A nullable struct is preceded on the wire by a presence byte. */
export function struct<F extends Fields, const O extends FieldOptions<never> = None>(
  fields: F,
  options?: O,
): Field<Or<DecodedFields<F>, O>, Or<EncodableFields<F>, O>, Optional<O>> {
  return new Field("struct", options ?? NO_OPTIONS, fields);
}

/** The versions of a message. If `flexible` is omitted, no version is flexible. */
export interface Versions {
  readonly versions: VersionText;
  readonly flexible?: VersionText;
}

/** Declares the schema of an API's request body. */
export function request<F extends Fields>(
  api: string,
  apiKey: number,
  versions: Versions,
  fields: F,
): Message<F> {
  return message(`${api}Request`, { apiKey, ...versions }, fields);
}

/** Declares the schema of an API's response body. */
export function response<F extends Fields>(
  api: string,
  apiKey: number,
  versions: Versions,
  fields: F,
): Message<F> {
  return message(`${api}Response`, { apiKey, ...versions }, fields);
}

/** Declares the schema of any message. For a stored record, `apiKey` is the record type. */
export function message<F extends Fields>(
  name: string,
  options: Versions & { readonly apiKey?: number },
  fields: F,
): Message<F> {
  return {
    name,
    apiKey: options.apiKey ?? null,
    versions: options.versions,
    flexible: options.flexible ?? null,
    fields,
  };
}

/** An inclusive range of versions. */
export interface VersionRange {
  readonly first: number;
  readonly last: number;
}

/**
 * Cache of parsed ranges. There are few distinct ones, and every request needs one to find its
 * header version.
 */
const parsedVersions = new Map<VersionText, VersionRange>();

/** Parses a version range. For an open range such as `"3+"`, `last` is Infinity. */
export function parseVersions(text: VersionText): VersionRange {
  let range = parsedVersions.get(text);
  if (range === undefined) {
    const [first = "", last] = text.replace("+", "-Infinity").split("-");
    range = { first: Number(first), last: Number(last ?? first) };
    parsedVersions.set(text, range);
  }
  return range;
}

/** Whether the range includes the version. */
export function includesVersion(text: VersionText, version: number): boolean {
  const { first, last } = parseVersions(text);
  return version >= first && version <= last;
}
