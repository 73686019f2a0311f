import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { gunzipSync } from "node:zlib";
import { ZERO_UUID } from "../../src/base/ids.ts";
import type { Int64Mode } from "../../src/protocol/codec/plan.ts";
import { UNKNOWN_TAGS, type UnknownTag } from "../../src/protocol/codec/reader.ts";
import {
  type Field,
  type Fields,
  includesVersion,
  type Message,
} from "../../src/protocol/codec/schema.ts";

const OTHER_DIR = process.env["HOLDFAST_GOLDEN_DIR"];

/** Whether the repository's own vectors are in use, which cover every version of every message. */
export const IS_OWN_SET = OTHER_DIR === undefined;

/** The directory of the vectors. Set HOLDFAST_GOLDEN_DIR to test another set in the same format. */
export const GOLDEN_DIR = OTHER_DIR ?? fileURLToPath(new URL("vectors", import.meta.url));

/**
 * One version of a message as bytes and as JSON. test/golden/vectors/README.md describes the
 * format.
 */
export interface Vector {
  readonly version: number;
  readonly variant: string;
  readonly json: JsonStruct;
  readonly hex: string;
  readonly unknown?: readonly {
    readonly path: string;
    readonly tag: number;
    readonly hex: string;
  }[];
}

export interface ApiVector extends Vector {
  readonly api: string;
  readonly key: number;
  readonly type: "request" | "response";
}

export type JsonStruct = Readonly<Record<string, unknown>>;

export function readJson(name: string): unknown {
  const bytes = readFileSync(`${GOLDEN_DIR}/${name}`);
  return JSON.parse((name.endsWith(".gz") ? gunzipSync(bytes) : bytes).toString("utf8"));
}

/**
 * Reads all vectors from a `.jsonl.gz` file. Throws if it is empty, since the test would prove
 * nothing.
 */
export function readVectors<V = Vector>(name: string): V[] {
  const text = gunzipSync(readFileSync(`${GOLDEN_DIR}/${name}.jsonl.gz`)).toString("utf8");
  const vectors = text
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => JSON.parse(line) as V);
  if (vectors.length === 0) throw new Error(`${GOLDEN_DIR}/${name}.jsonl.gz contains no vectors`);
  return vectors;
}

/**
 * Builds the value that decoding the vector must yield, from its JSON and the schema, without using
 * any codec code. In `shipped` mode it returns null if an int64 field is not a safe integer, in
 * which case decoding must fail.
 */
export function expectedValue(message: Message, vector: Vector, mode: Int64Mode): object | null {
  const scope = { version: vector.version, mode, isUnsafe: false };
  const value = structFrom(message.fields, vector.json, scope);
  for (const { path, tag, hex } of vector.unknown ?? []) {
    const owner = at(value, path) as { [UNKNOWN_TAGS]?: UnknownTag[] };
    const kept = owner[UNKNOWN_TAGS] ?? [];
    owner[UNKNOWN_TAGS] = [...kept, { tag, bytes: Buffer.from(hex, "hex") }];
  }
  return scope.isUnsafe ? null : value;
}

interface Scope {
  readonly version: number;
  readonly mode: Int64Mode;
  isUnsafe: boolean;
}

function structFrom(fields: Fields, json: JsonStruct, scope: Scope): object {
  const known = new Set(Object.keys(fields));
  const unknownField = Object.keys(json).find((name) => !known.has(name));
  if (unknownField !== undefined) throw new Error(`the schema has no field ${unknownField}`);
  return Object.fromEntries(
    Object.entries(fields).map(([name, field]) => {
      const { versions, tag } = field.options;
      const isCarried = versions === undefined || includesVersion(versions, scope.version);
      if (name in json) {
        if (!isCarried) throw new Error(`version ${scope.version} must not carry ${name}`);
        return [name, valueFrom(field, json[name], scope)];
      }
      if (isCarried && tag === undefined) throw new Error(`the vector has no ${name}`);
      return [name, defaultFrom(field, scope)];
    }),
  );
}

function valueFrom(field: Field, json: unknown, scope: Scope): unknown {
  if (json === null) return null;
  switch (field.kind) {
    case "array":
      return (json as unknown[]).map((element) => valueFrom(field.element!, element, scope));
    case "struct":
      return structFrom(field.fields!, json as JsonStruct, scope);
    case "bytes":
      return Buffer.from(json as string, "base64");
    case "exactInt64":
      return BigInt(json as string);
    case "int64":
    case "wideInt64":
      return int64From(field, BigInt(json as string), scope);
    default:
      return json;
  }
}

function int64From(field: Field, exact: bigint, scope: Scope): number | bigint {
  if (scope.mode === "exact") return exact;
  if (Number.isSafeInteger(Number(exact))) return Number(exact);
  if (field.kind === "int64") scope.isUnsafe = true;
  return exact;
}

function defaultFrom(field: Field, scope: Scope): unknown {
  const given = field.options.default;
  if (given === null) return null;
  switch (field.kind) {
    case "array":
      return [];
    case "struct":
      return Object.fromEntries(
        Object.entries(field.fields!).map(([name, inner]) => [name, defaultFrom(inner, scope)]),
      );
    case "bytes":
      return Buffer.alloc(0);
    case "string":
      return given ?? "";
    case "uuid":
      return given ?? ZERO_UUID;
    case "bool":
      return given ?? false;
    case "exactInt64":
      return given ?? 0n;
    case "int64":
    case "wideInt64":
      return scope.mode === "exact" ? BigInt((given as number | undefined) ?? 0) : (given ?? 0);
    default:
      return given ?? 0;
  }
}

/** Returns the struct at a path such as `topics[0].partitions[1]`, or the value itself for "". */
function at(value: unknown, path: string): unknown {
  const steps = path.split(/[.[\]]+/).filter((step) => step !== "");
  return steps.reduce<unknown>((owner, step) => (owner as Record<string, unknown>)[step], value);
}
