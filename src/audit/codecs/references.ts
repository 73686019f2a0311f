import type { Schema, SchemaReference } from "../../timeline/run-events.ts";

/** Returns the direct and indirect references of a schema, each once, and after those that it needs itself. */
export function referencesOf({ references }: Schema): SchemaReference[] {
  const all = references.flatMap((each) => [...referencesOf(each.schema), each]);
  return [...new Map(all.map((each) => [each.name, each])).values()];
}
