import { Ajv2019 } from "ajv/dist/2019.js";
import { Ajv2020, type ErrorObject, type SchemaObject } from "ajv/dist/2020.js";
import type { Schema } from "../timeline/run-events.ts";
import { Mismatch, type ParsedSchema } from "./codec.ts";
import { referencesOf } from "./references.ts";

/** The data is the JSON text itself, so the schema only validates it. */
export async function parse(schema: Schema): Promise<ParsedSchema> {
  // Draft 2019-09 reads the earlier drafts too.
  const Ajv = schema.text.includes("json-schema.org/draft/2020-12") ? Ajv2020 : Ajv2019;
  const ajv = new Ajv({
    strict: false,
    validateFormats: false,
    loadSchema(uri) {
      const found = referencesOf(schema).find(({ name }) =>
        uri.endsWith(name.replace(/^[./]+/, "")),
      );
      if (found === undefined) throw new Error(`the $ref ${uri} is not a file beside the schema`);
      return Promise.resolve(objectOf(found.schema));
    },
  });
  const validate = await ajv.removeKeyword("id").compileAsync(objectOf(schema));
  const encode = (json: string): Buffer => {
    if (validate(JSON.parse(json))) return Buffer.from(json);
    throw mismatchOf(validate.errors?.[0]);
  };
  return { encoderOf: () => ({ encode }), decode: (bytes) => bytes.toString() };
}

function objectOf({ text }: Schema): SchemaObject {
  // Ajv validates the schema.
  const { $schema: _, ...rest } = JSON.parse(text) as SchemaObject;
  return rest;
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
