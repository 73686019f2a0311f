// holdfast.yaml: its schema and its reader. docs/testing/run.md describes it.
import { existsSync, readFileSync } from "node:fs";
import * as z from "zod";
import { input } from "../../base/schema-builders.ts";
import { ClusterError, messageOf } from "../../client/errors.ts";
import { parse } from "../../client/validate.ts";
import { SCHEMA_KIT } from "../../run/engine/option-table/schema-kit.ts";
import { RUN_FLAGS, type RunFlags } from "./flags.ts";
import { parseYaml } from "./yaml.ts";

export const DEFAULT_FILE = "holdfast.yaml";
/** The value that `holdfast init` gives a key which the user must fill in. */
export const UNFILLED = "FILL_IN";

/** The keys of the file, each with the name of its option. */
export const KEYS = Object.entries(RUN_FLAGS).flatMap(([name, { type, flag = "", help }]) => {
  if (help === undefined) return [];
  const [, key = name] = /^--(\S+)/.exec(flag) ?? [];
  return { key, name, schema: (type.file ?? type.schema)(SCHEMA_KIT).describe(help).optional() };
});

const schema = input(Object.fromEntries(KEYS.map((each) => [each.key, each.schema])));

/** Returns the JSON Schema of holdfast.yaml, which the package ships as config/holdfast.schema.json. */
export function runFileJsonSchema(): object {
  return { title: DEFAULT_FILE, ...z.toJSONSchema(schema, { io: "input", target: "draft-7" }) };
}

/** Returns the given path, or else that of holdfast.yaml if the working directory has one. */
export function findRunFile(given: string | undefined): string | undefined {
  return given ?? (existsSync(DEFAULT_FILE) ? DEFAULT_FILE : undefined);
}

/** Returns the values of a file as those of flags. Throws INVALID_ARGUMENT. */
export function readRunFile(path: string): RunFlags {
  const document = readYaml(path) ?? {};
  const unfilled = Object.entries(document).flatMap(([key, value]) =>
    value === UNFILLED ? key : [],
  );
  if (unfilled.length > 0) {
    const message = `${path} is not filled in. Replace the ${UNFILLED} of ${unfilled.join(", ")}, or run "holdfast init" again. The notes at the end of the file say what is missing.`;
    throw new ClusterError("INVALID_ARGUMENT", message);
  }
  return flagsOf(path, document);
}

/** Like `readRunFile`, but leaves out the keys that are not filled in. */
export function readDraft(path: string): RunFlags {
  const entries = Object.entries(readYaml(path) ?? {});
  return flagsOf(path, Object.fromEntries(entries.filter(([, value]) => value !== UNFILLED)));
}

function flagsOf(path: string, document: unknown): RunFlags {
  const values = parse(path, schema, document);
  return Object.fromEntries(
    KEYS.flatMap(({ key, name }) => (key in values ? [[name, values[key]]] : [])),
  );
}

function readYaml(path: string): unknown {
  try {
    return parseYaml(readFileSync(path, "utf8")).toJS();
  } catch (cause) {
    const message = `Cannot read ${path} (${messageOf(cause)}). Correct it, or pass another file with --file.`;
    throw new ClusterError("INVALID_ARGUMENT", message, { cause });
  }
}
