// Makes the invalid and unusual variants of an input.
import { SystemClock } from "../../../../base/clock.ts";
import type { ProducedRecord } from "../../../../client/producer.ts";
import { HEADER_BYTES, headerOf } from "../../../../audit/codecs/wire-format.ts";
import type { InputVariant } from "../../../../timeline/run-events.ts";
import { UNUSUAL_VARIANTS } from "../../../../timeline/variants.ts";
import type { Encoding, Inputs } from "./inputs.ts";

/** Half of Kafka's default `message.max.bytes`. */
const LARGE_BYTES = 512 * 1024;
/** The age of an old record. Retention deletes a segment by its newest record, so this one is safe. */
const OLD_MS = 3_600_000;
/** A schema id that no registry has given out. */
const UNKNOWN_SCHEMA_ID = 0x7f_ff_ff_fe;
const TEXT: Encoding = { format: "text", hasSchemaId: false };

const clock = new SystemClock();

/** Returns the variants that a feed can make of a value: as a request, or with `TEXT` as a line. */
export function valueVariantsOf(inputs: Inputs, encoding = inputs.encoding): InputVariant[] {
  const hasSyntax = encoding.format !== "text" || isJsonObject(inputs.textOf("1").value);
  return [
    "empty",
    ...(hasSyntax ? (["truncated", "wrong-type"] as const) : []),
    ...(encoding.hasSchemaId ? (["unknown-schema"] as const) : []),
    ...(hasSyntax && isText(encoding) ? (["large"] as const) : []),
  ];
}

export function lineVariantsOf(inputs: Inputs): InputVariant[] {
  return valueVariantsOf(inputs, TEXT);
}

export function recordVariantsOf(inputs: Inputs): InputVariant[] {
  return [...new Set(["tombstone" as const, ...valueVariantsOf(inputs), ...UNUSUAL_VARIANTS])];
}

/** Returns the line of an input, without a line break. */
export function lineOf(inputs: Inputs, id: string, variant?: InputVariant): string {
  const { value } = inputs.textOf(id);
  return varied(Buffer.from(value), variant, TEXT, () => value).toString();
}

/** Returns the value of an input as text, or null for a tombstone. The text has neither a schema id nor padding. */
export function valueTextOf(inputs: Inputs, id: string, variant?: InputVariant): string | null {
  if (variant === "tombstone") return null;
  const hasOrdinaryText = variant === "unknown-schema" || variant === "large";
  return lineOf(inputs, id, hasOrdinaryText ? undefined : variant);
}

/** Returns a variant of `value`, which is the encoded value of the input with this id. */
export function valueOf(inputs: Inputs, id: string, value: Buffer, variant?: InputVariant): Buffer {
  return varied(value, variant, inputs.encoding, () => inputs.textOf(id).value);
}

/** Returns a variant of `record`, which is the input with this id. */
export function recordOf(
  inputs: Inputs,
  id: string,
  record: ProducedRecord & { readonly value: Buffer },
  variant?: InputVariant,
): ProducedRecord {
  const withHeaders = (...values: Buffer[]): ProducedRecord => ({
    ...record,
    headers: [...(record.headers ?? []), ...values.map((value) => ({ key: "note", value }))],
  });
  if (variant === "tombstone") return { ...record, value: null };
  if (variant === "no-key") return { ...record, key: null };
  if (variant === "large") return withHeaders(Buffer.alloc(LARGE_BYTES, "x"));
  if (variant === "repeated-headers") return withHeaders(Buffer.from("a"), Buffer.from("b"));
  if (variant === "old-timestamp") return { ...record, timestamp: clock.wallMs() - OLD_MS };
  if (variant === "gzip" || variant === "snappy" || variant === "lz4" || variant === "zstd")
    return { ...record, compression: variant };
  return variant === undefined
    ? record
    : { ...record, value: valueOf(inputs, id, record.value, variant) };
}

function varied(
  value: Buffer,
  variant: InputVariant | undefined,
  encoding: Encoding,
  textOf: () => string,
): Buffer {
  if (variant === "empty") return Buffer.alloc(0);
  if (variant === "large") return Buffer.concat([value, Buffer.alloc(LARGE_BYTES, " ")]);
  if (variant === "truncated") return value.subarray(0, Math.ceil(value.length / 2));
  if (variant === "unknown-schema")
    return Buffer.concat([headerOf(UNKNOWN_SCHEMA_ID), value.subarray(HEADER_BYTES)]);
  if (variant !== "wrong-type") return value;
  // A binary format has no types of its own to get wrong. It gets JSON, as from a producer with another serializer.
  const prefix = value.subarray(0, encoding.hasSchemaId && isText(encoding) ? HEADER_BYTES : 0);
  return Buffer.concat([prefix, Buffer.from(withWrongTypes(textOf()))]);
}

/** Gives each field of a JSON object another type. The result has no id, which a consumer could take for an arrival. */
function withWrongTypes(json: string): string {
  const fields = Object.entries(new Object(JSON.parse(json)));
  const wrong = fields.map(([name, value]) => [name, typeof value === "string" ? [0] : "invalid"]);
  return JSON.stringify(Object.fromEntries(wrong));
}

function isText({ format }: Encoding): boolean {
  return format === "text" || format === "json-schema";
}

function isJsonObject(text: string): boolean {
  try {
    return text.trimStart().startsWith("{") && JSON.parse(text) !== null;
  } catch {
    return false;
  }
}
