// Rewrites an Avro schema into one with the same encoding that avsc accepts. Java's parser, which Confluent's registry and
// serializers use, allows more: comments, a name before its definition, other characters in names, and any default.
import { isObject } from "./codec.ts";

type Json = Record<string, unknown>;

const PRIMITIVES = new Set("null boolean int long float double bytes string".split(" "));
const NAMED = new Set<unknown>(["record", "error", "enum", "fixed"]);
/** avsc has no empty enum or union. They have no values, so this symbol is never read. */
const NO_SYMBOLS = ["NO_VALUE"];

export interface Rewritten {
  /** The schema for avsc. It has no defaults, and its names are escaped. */
  readonly json: unknown;
  /** The defaults as they were written, by the escaped `RECORD.FIELD`. */
  readonly defaults: ReadonlyMap<string, unknown>;
}

/** Replaces each comment in a JSON text with a space. */
export function withoutComments(text: string): string {
  return text.replace(
    /("(?:[^"\\]|\\.)*"?)|\/\/.*|\/\*[^]*?(?:\*\/|$)/g,
    (_, string?: string) => string ?? " ",
  );
}

/** Rewrites a schema, and puts into it the types that it needs from the `referenced` ones. */
export function rewrite(text: string, referenced: readonly string[]): Rewritten {
  const schemas = [...referenced, text].map((each): unknown => JSON.parse(withoutComments(each)));
  const rewriter = new Rewriter();
  for (const schema of schemas) rewriter.collect(schema, "");
  return { json: rewriter.typeOf(schemas.at(-1), ""), defaults: rewriter.defaults };
}

/** Returns the name that `escaped` has encoded. */
export function unescaped(name: string): string {
  return name.replace(/_U([\dA-F]{4})_/g, (_, hex: string) =>
    String.fromCharCode(parseInt(hex, 16)),
  );
}

/** Encodes the characters that avsc rejects in a name, and the names that it would find on any object. */
function escaped(name: string): string {
  const hexOf = (each: string) => each.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0");
  const invalid = name in {} ? /^./ : /^\d|\W|_(?=U[\dA-F]{4})/g;
  return name.replace(invalid, (each) => `_U${hexOf(each)}_`);
}

class Rewriter {
  readonly defaults = new Map<string, unknown>();
  readonly #definitions = new Map<string, Json>();
  readonly #written = new Set<string>();

  /** Notes the named types in a schema. */
  collect(schema: unknown, namespace: string): void {
    if (Array.isArray(schema)) for (const branch of schema) this.collect(branch, namespace);
    if (!isObject(schema)) return;
    this.collect(schema["items"] ?? schema["values"], namespace);
    if (!NAMED.has(schema["type"])) return;
    const name = fullNameOf(schema, namespace);
    this.#definitions.set(name, schema);
    if (schema["type"] === "enum" || schema["type"] === "fixed") return;
    for (const field of fieldsOf(schema, name)) this.collect(field["type"], namespaceOf(name));
  }

  typeOf(schema: unknown, namespace: string): unknown {
    if (typeof schema === "string") return this.#referenceTo(schema, namespace);
    if (Array.isArray(schema))
      return schema.length === 0
        ? { type: "enum", symbols: NO_SYMBOLS }
        : schema.map((branch) => this.typeOf(branch, namespace));
    if (!isObject(schema) || typeof schema["type"] !== "string")
      throw new Error(`${JSON.stringify(schema)} is not a type`);
    const { type, items, values } = schema;
    if (NAMED.has(type)) return this.#named(fullNameOf(schema, namespace));
    if (type === "array") return { type, items: this.typeOf(items, namespace) };
    if (type === "map") return { type, values: this.typeOf(values, namespace) };
    return type === "bytes" ? { type, ...logicalTypeOf(schema) } : this.typeOf(type, namespace);
  }

  #referenceTo(name: string, namespace: string): unknown {
    if (PRIMITIVES.has(name)) return name;
    // Java also looks among the types without a namespace.
    const found = [qualified(name, namespace), name].find((each) => this.#definitions.has(each));
    if (found === undefined) throw new Error(`the type ${name} is not defined`);
    return this.#named(found);
  }

  /** Returns a type's definition on first use, and afterwards its name. */
  #named(fullName: string): unknown {
    const name = fullName
      .split(".")
      .map((part) => escaped(part) || "_")
      .join(".");
    // With the leading dot, avsc does not add the enclosing namespace.
    if (this.#written.has(name)) return `.${name}`;
    this.#written.add(name);
    const schema = this.#definitions.get(fullName) ?? {};
    const { type, size, symbols } = schema;
    const common = { type, name: `.${name}` };
    if (type === "fixed") return { ...common, size, ...logicalTypeOf(schema) };
    if (type === "enum") return { ...common, symbols: symbolsOf(symbols) };
    const fields = fieldsOf(schema, fullName).map((field) => {
      const fieldName = escaped(nameOf(field));
      if ("default" in field) this.defaults.set(`${name}.${fieldName}`, field["default"]);
      return { name: fieldName, type: this.typeOf(field["type"], namespaceOf(fullName)) };
    });
    return { ...common, type: "record", fields };
  }
}

/** Returns the logical type of bytes or a fixed, if it needs a conversion. Avro ignores an invalid one. */
function logicalTypeOf({ logicalType, scale = 0, size }: Json): Json {
  if (logicalType === "decimal" && Number.isInteger(scale)) return { logicalType, scale };
  return logicalType === "uuid" && size === 16 ? { logicalType } : {};
}

function symbolsOf(symbols: unknown): unknown {
  if (!Array.isArray(symbols)) return symbols;
  return symbols.length === 0 ? NO_SYMBOLS : symbols.map((each) => escaped(String(each)));
}

function fieldsOf({ fields }: Json, name: string): Json[] {
  if (Array.isArray(fields) && fields.every(isObject)) return fields;
  throw new Error(`the record ${name} has no list of fields`);
}

function nameOf(json: Json): string {
  if (typeof json["name"] === "string") return json["name"];
  throw new Error(`${JSON.stringify(json)} has no name`);
}

function fullNameOf(schema: Json, enclosing: string): string {
  const { namespace } = schema;
  return qualified(nameOf(schema), typeof namespace === "string" ? namespace : enclosing);
}

function qualified(name: string, namespace: string): string {
  return (name.includes(".") ? name : `${namespace}.${name}`).replace(/^\./, "");
}

function namespaceOf(fullName: string): string {
  return fullName.slice(0, Math.max(0, fullName.lastIndexOf(".")));
}
