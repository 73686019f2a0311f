import { readdirSync } from "node:fs";
import { expect, test } from "vitest";
import { apiByKey } from "../../../../src/protocol/apis.ts";
import type { Field } from "../../../../src/protocol/codec/schema.ts";

const HANDLERS = new URL("../../../../src/server/api/handlers", import.meta.url);

/** Returns the paths of the fields that reject an int64 beyond ±(2^53 - 1). */
function limitedFields(path: string, field: Field): string[] {
  if (field.kind === "int64") return [path];
  if (field.element) return limitedFields(path, field.element);
  return Object.entries(field.fields ?? {}).flatMap(([name, inner]) =>
    limitedFields(`${path}.${name}`, inner),
  );
}

test("every int64 field of every served request accepts all 64 bits", () => {
  const keys = readdirSync(HANDLERS).flatMap((name) => /^\d+/.exec(name) ?? []);
  expect(keys.length).toBeGreaterThan(30);
  const limited = keys.flatMap((key) => {
    const { name, fields } = apiByKey(Number(key))!.request;
    return Object.entries(fields).flatMap(([at, field]) => limitedFields(`${name}.${at}`, field));
  });
  expect(limited).toEqual([]);
});
