import { existsSync, readFileSync } from "node:fs";
import { dirname, extname, resolve } from "node:path";
import { BUILT_IN_PROTOS } from "../../../../audit/codecs/built-in-protos.generated.ts";
import type { Schema } from "../../../../timeline/run-events.ts";

const FORMATS: Readonly<Record<string, Schema["format"]>> = {
  ".avsc": "avro",
  ".proto": "protobuf",
  ".json": "json-schema",
};

/** Its first group is the name of another file. The alternatives before it skip comments. */
const REFERENCE = {
  avro: null,
  protobuf: /\/\/.*|\/\*[^]*?\*\/|\bimport\s+(?:public\s+|weak\s+)?["']([^"']+)["']/g,
  "json-schema": /"\$ref"\s*:\s*"([^"#:]+)["#]/g,
};
/** The folders of imports that a serializer never registers. */
const BUILT_IN = /^(google\/protobuf|confluent)\//;

/** A parsed `schema` or `keySchema` option. */
export interface SchemaFile {
  /** The flag with its argument, for messages. */
  readonly option: string;
  readonly path: string;
  readonly format: Schema["format"];
  readonly message: string | undefined;
}

/** Parses `FILE` or `FILE#Message`. Throws an Error that says what is wrong. */
export function parseSchemaFile(flag: string, text: string, cwd = "."): SchemaFile {
  const [, path = text, message] = /^(.*\.proto)#(.*)$/s.exec(text) ?? [];
  const format = FORMATS[extname(path)];
  if (format === undefined)
    throw new Error("Use FILE.avsc, FILE.proto, FILE.proto#Message or FILE.json (JSON Schema)");
  return { option: `${flag} "${text}"`, path: resolve(cwd, path), format, message };
}

/** Reads a schema with the files that it refers to. `referrers` are the files that have led to it. */
export function readSchema(
  { path, format }: Pick<SchemaFile, "path" | "format">,
  referrers: readonly string[] = [],
): Schema {
  if (referrers.includes(path)) throw new Error(`${path} refers to itself through its references`);
  const text = new TextDecoder().decode(readFileSync(path));
  const pattern = REFERENCE[format];
  const names = [...(pattern ? text.matchAll(pattern) : [])].flatMap(([, name]) => name ?? []);
  const references = [...new Set(names)]
    .filter((name) => !BUILT_IN.test(name) && !BUILT_IN_PROTOS.has(name))
    .map((name) => ({
      name,
      schema: readSchema({ path: locate(name, path), format }, [...referrers, path]),
    }));
  return { format, text, references };
}

/** The import path of a .proto file starts at some folder above it, so each is tried. */
function locate(name: string, referrer: string): string {
  for (let folder = dirname(referrer); ; folder = dirname(folder)) {
    if (existsSync(resolve(folder, name))) return resolve(folder, name);
    if (folder === dirname(folder))
      throw new Error(`${name} is neither beside ${referrer} nor in a folder above it`);
  }
}
