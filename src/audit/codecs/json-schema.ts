import { Ajv } from "ajv";
import draft4 from "ajv-draft-04";
import { Ajv2019 } from "ajv/dist/2019.js";
import { Ajv2020, type ErrorObject, type SchemaObject } from "ajv/dist/2020.js";
import type { Schema } from "../../timeline/run-events.ts";
import { type Encoder, Mismatch, type ParsedSchema } from "./codec.ts";
import { referencesOf } from "./references.ts";

/** The validators by their draft. Confluent's registry takes any other schema as draft 7, which reads draft 6 too. */
const DRAFTS = new Map([
  ["04", draft4.default],
  ["2019-09", Ajv2019],
  ["2020-12", Ajv2020],
]);

/** The data is the JSON text itself, so only an encoder needs the schema, to validate it. */
export function parse(schema: Schema): ParsedSchema {
  return { encoderOf: () => encoderOf(schema), decode: (bytes) => bytes.toString() };
}

async function encoderOf(schema: Schema): Promise<Encoder> {
  const draft = /json-schema\.org\/draft[/-]([\d-]+)/.exec(schema.text)?.[1] ?? "";
  const ajv = new (DRAFTS.get(draft) ?? Ajv)({
    strict: false,
    validateFormats: false,
    // The meta-schemas reject what registries accept, such as a repeated value in an `enum`. Compiling checks each keyword.
    validateSchema: false,
    // Ajv needs `code` only to write a validator to a file.
    code: { regExp: Object.assign((pattern: string) => regExpOf(pattern), { code: "" }) },
    loadSchema(uri) {
      const found = referencesOf(schema).find(({ name }) =>
        uri.endsWith(name.replace(/^[./]+/, "")),
      );
      if (found === undefined) throw new Error(`the $ref ${uri} is not a file beside the schema`);
      return Promise.resolve(objectOf(found.schema));
    },
  });
  // The `id` of draft 4 is ignored: generators repeat it, and Ajv rejects it in later drafts.
  ajv.removeKeyword("id").opts.schemaId = "$id";
  const validate = await ajv.compileAsync(objectOf(schema));
  const encode = (json: string): Buffer => {
    if (validate(JSON.parse(json))) return Buffer.from(json);
    throw mismatchOf(validate.errors?.[0]);
  };
  return { encode };
}

/** Ajv's Unicode mode is needed for `\p{L}`, but rejects `\-` and an unmatched `]`, which Java and most validators allow. */
function regExpOf(pattern: string): RegExp {
  const codeOf = (_: string, each: string) => `\\u{${each.codePointAt(0)?.toString(16)}}`;
  try {
    return new RegExp(pattern.replace(/\\([^\dA-Za-z])/gu, codeOf), "u");
  } catch {
    return new RegExp(pattern);
  }
}

function objectOf({ text }: Schema): SchemaObject {
  // Ajv validates the schema.
  const { $schema: _, ...rest } = JSON.parse(text, withoutPointerId) as SchemaObject;
  return rest;
}

/** Generators give each subschema its location as `$id`. A `$ref` does not need that, and a copied subschema repeats it. */
function withoutPointerId(key: string, value: unknown): unknown {
  return key === "$id" && typeof value === "string" && value.startsWith("#/") ? undefined : value;
}

function mismatchOf({
  instancePath = "",
  params = {},
  message = "is invalid",
}: Partial<ErrorObject> = {}): Mismatch {
  const path = instancePath.replaceAll("/", ".");
  const extra: unknown = params["additionalProperty"];
  return typeof extra === "string"
    ? new Mismatch(`${path}.${extra}`, "is not in the schema")
    : new Mismatch(path, message);
}
