import type { Schema } from "../../timeline/run-events.ts";
import type { ParsedSchema } from "./codec.ts";

const FORMATS = {
  avro: () => import("./avro.ts"),
  protobuf: () => import("./protobuf.ts"),
  "json-schema": () => import("./json-schema.ts"),
};

/** Loads the library of a schema's format, and parses the schema. */
export async function loadSchema(schema: Schema): Promise<ParsedSchema> {
  return (await FORMATS[schema.format]()).parse(schema);
}
