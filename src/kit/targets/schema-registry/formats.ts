// Decides which schemas are equal, and spells a schema as each client asks for it.
import { withoutComments } from "../../../audit/codecs/avro-schema.ts";
import { isObject } from "../../../audit/codecs/codec.ts";

export const SCHEMA_TYPES = ["AVRO", "JSON", "PROTOBUF"] as const;
export type SchemaType = (typeof SCHEMA_TYPES)[number];

export interface Spellings {
  /** The form that a client gets by default. */
  readonly text: string;
  /** The form that a client gets with `?format=serialized`. */
  readonly serialized: string;
  /** The same for all equal schemas. */
  readonly canonical: string;
}

/** Parses a schema. `referenced` has the texts of all that it refers to, directly or not. Throws an Error if it is invalid. */
export type Format = (schema: string, referenced: readonly string[]) => Spellings;

export async function formatOf(type: SchemaType): Promise<Format> {
  if (type === "PROTOBUF") return (await import("./protobuf.ts")).parseProtobuf;
  return (written) => {
    // Java allows comments in Avro, and other clients must be able to read the schema.
    const text = type === "AVRO" ? withoutComments(written) : written;
    const json: unknown = JSON.parse(text);
    const canonical = JSON.stringify(type === "AVRO" ? shortened(json, "") : json, sortKeys);
    return { text, serialized: text, canonical };
  };
}

/**
 * Gives an Avro schema the shortest spelling of each name and type. Java's serializer sends other spellings than the
 * user's file has. Full names would repeat a namespace, and so could make the result far larger than the schema.
 */
function shortened(schema: unknown, enclosing: string): unknown {
  if (typeof schema === "string") return relativeNameOf(schema, enclosing);
  if (Array.isArray(schema)) return schema.map((branch) => shortened(branch, enclosing));
  if (!isObject(schema) || schema["type"] === undefined) throw new Error("A type is missing");
  const { name: written, namespace: declared, fields, items, values, ...rest } = schema;
  if (Object.keys(schema).length === 1) return shortened(rest["type"], enclosing);
  const [namespace, name] =
    typeof written === "string"
      ? partsOf(written, typeof declared === "string" ? declared : enclosing)
      : [enclosing];
  const inner = (type: unknown): unknown => shortened(type, namespace);
  return {
    ...rest,
    name,
    ...(namespace !== enclosing && { namespace }),
    ...(Array.isArray(fields) && {
      fields: fields.filter(isObject).map((field) => ({ ...field, type: inner(field["type"]) })),
    }),
    ...(items !== undefined && { items: inner(items) }),
    ...(values !== undefined && { values: inner(values) }),
  };
}

function relativeNameOf(written: string, enclosing: string): string {
  const [namespace, name] = partsOf(written, enclosing);
  return namespace === enclosing ? name : written;
}

/** Splits a name into its namespace and the rest. */
function partsOf(name: string, defaultNamespace: string): [string, string] {
  const dot = name.lastIndexOf(".");
  return [dot === -1 ? defaultNamespace : name.slice(0, dot), name.slice(dot + 1)];
}

/** A replacer for `JSON.stringify`. */
export function sortKeys(_key: string, value: unknown): unknown {
  if (!isObject(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
}
