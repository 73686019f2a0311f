import { uuidAt } from "../../base/ids.ts";
import { generateDecoder } from "./generate-decoder.ts";
import { generateEncoder } from "./generate-encoder.ts";
import { EMPTY_BYTES, type StructPlan } from "./plan.ts";
import { type Reader, UNKNOWN_TAGS } from "./reader.ts";
import {
  badNull,
  badValue,
  checkAbsent,
  isDefault,
  type StructValue,
  unknownTagsOf,
  writeUnknownTags,
} from "./values.ts";
import type { Writer } from "./writer.ts";

/**
 * Compiles plans into functions with `new Function`. This is the only place that evaluates
 * generated code. The source text derives solely from our own schemas, never from network or file
 * input.
 */

/** Compiles a decoder for the plan. Returns null if the process forbids code generation. */
export function compileDecoder(
  plan: StructPlan,
  subject: string,
): ((reader: Reader) => StructValue) | null {
  const text = generateDecoder(plan, subject);
  return evaluate(text, DECODER_SCOPE) as ReturnType<typeof compileDecoder>;
}

/** Compiles an encoder for the plan. Returns null if the process forbids code generation. */
export function compileEncoder(
  plan: StructPlan,
  subject: string,
): ((writer: Writer, value: StructValue) => void) | null {
  const { text, fields } = generateEncoder(plan, subject);
  const scope = { ...ENCODER_SCOPE, F: fields };
  return evaluate(text, scope) as ReturnType<typeof compileEncoder>;
}

const DECODER_SCOPE = { EMPTY_BYTES, UNKNOWN_TAGS, uuidAt };

const ENCODER_SCOPE = {
  EMPTY_BYTES,
  UNKNOWN_TAGS,
  badNull,
  badValue,
  checkAbsent,
  isDefault,
  unknownTagsOf,
  writeUnknownTags,
};

/**
 * Evaluates an expression with the given variables in scope. Returns null if the process forbids
 * code generation.
 */
function evaluate(expression: string, scope: Readonly<Record<string, unknown>>): unknown {
  try {
    // oxlint-disable-next-line typescript/no-implied-eval -- see the top of this file.
    const make = new Function(...Object.keys(scope), `"use strict"; return ${expression};`) as (
      ...values: unknown[]
    ) => unknown;
    return make(...Object.values(scope));
  } catch (error) {
    // Node runs with --disallow-code-generation-from-strings, so the caller falls back to the
    // interpreter.
    if (error instanceof EvalError) return null;
    throw error;
  }
}
