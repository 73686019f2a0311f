// Decides which schemas are equal, and spells a schema as each client asks for it.

export const SCHEMA_TYPES = ["AVRO", "JSON", "PROTOBUF"] as const;
export type SchemaType = (typeof SCHEMA_TYPES)[number];

export interface Spellings {
  /** What a client gets by default. */
  readonly text: string;
  /** What a client gets with `?format=serialized`. */
  readonly serialized: string;
  /** The same for all equal schemas. */
  readonly canonical: string;
}

/** Parses a schema. `referenced` has the texts of all that it refers to, directly or not. Throws an Error if it is invalid. */
export type Format = (schema: string, referenced: readonly string[]) => Spellings;

const AVRO_PRIMITIVE = /^(?:null|boolean|int|long|float|double|bytes|string)$/;

export async function formatOf(type: SchemaType): Promise<Format> {
  if (type === "PROTOBUF") return (await import("./protobuf.ts")).parseProtobuf;
  return (text) => {
    const json: unknown = JSON.parse(text);
    const canonical = JSON.stringify(type === "AVRO" ? qualified(json, "") : json, sortKeys);
    return { text, serialized: text, canonical };
  };
}

/** Gives an Avro schema full names and short primitives. Java's serializer sends other spellings than the user's file has. */
function qualified(schema: unknown, enclosing: string): unknown {
  if (typeof schema === "string")
    return AVRO_PRIMITIVE.test(schema) ? schema : fullNameOf(schema, enclosing);
  if (Array.isArray(schema)) return schema.map((branch) => qualified(branch, enclosing));
  if (!isObject(schema) || schema["type"] === undefined) throw new Error("A type is missing");
  const { name, namespace = enclosing, fields, items, values, ...rest } = schema;
  if (Object.keys(schema).length === 1) return qualified(rest["type"], enclosing);
  const fullName = typeof name === "string" ? fullNameOf(name, namespace) : undefined;
  const inner = (type: unknown): unknown =>
    qualified(type, fullName?.replace(/\.?[^.]*$/, "") ?? enclosing);
  return {
    ...rest,
    name: fullName,
    ...(Array.isArray(fields) && {
      fields: fields.filter(isObject).map((field) => ({ ...field, type: inner(field["type"]) })),
    }),
    ...(items !== undefined && { items: inner(items) }),
    ...(values !== undefined && { values: inner(values) }),
  };
}

function fullNameOf(name: string, namespace: unknown): string {
  const isRelative = !name.includes(".") && typeof namespace === "string" && namespace !== "";
  return isRelative ? `${namespace}.${name}` : name;
}

/** A replacer for `JSON.stringify`. */
export function sortKeys(_key: string, value: unknown): unknown {
  if (!isObject(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
