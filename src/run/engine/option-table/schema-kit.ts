// Builds the schemas of options. This file loads zod, so the tables import only its type.
import * as z from "zod";
import { input, oneOf } from "../../../base/schema-builders.ts";
import { allowEntry, clusterSpec } from "../../../kit/control/api/schemas.ts";

/** The zod builders from which the schema of an option is built. */
export const SCHEMA_KIT = {
  // To pass on the whole namespace would put all of zod into the bundles, with each of its locales.
  z: {
    array: z.array,
    boolean: z.boolean,
    custom: z.custom,
    instanceof: z.instanceof,
    int: z.int,
    int32: z.int32,
    literal: z.literal,
    NEVER: z.NEVER,
    number: z.number,
    record: z.record,
    string: z.string,
    union: z.union,
  },
  input,
  oneOf,
  allowEntry,
  cluster: clusterSpec.shape,
};

export type SchemaKit = typeof SCHEMA_KIT;

export type SchemaBuilder<T> = (kit: SchemaKit) => z.ZodType<T>;

/** Returns the library's schema of each option. */
export function schemasOf(
  table: Readonly<Record<string, { readonly type: { readonly schema: SchemaBuilder<unknown> } }>>,
): z.ZodRawShape {
  return Object.fromEntries(
    Object.entries(table).map(([name, { type }]) => [name, type.schema(SCHEMA_KIT).optional()]),
  );
}
