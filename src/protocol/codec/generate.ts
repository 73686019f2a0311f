import { must } from "../../base/assert.ts";
import {
  type BlobPlan,
  type DefaultValue,
  type FieldPlan,
  type PrimitivePlan,
  type StructPlan,
  type TypePlan,
} from "./plan.ts";

/**
 * Helpers shared by the decoder and encoder generators. Every name in generated code comes from our
 * own schemas.
 */

/** Whether the type has a fixed size on the wire, with no length prefix. */
export function isFixed(type: TypePlan): type is PrimitivePlan {
  return !("isCompact" in type) && type.kind !== "struct";
}

/** Returns the run of consecutive fixed-size fields that starts at `index`. */
export function fixedRun(fields: readonly FieldPlan[], index: number): readonly FieldPlan[] {
  const end = fields.findIndex((field, at) => at >= index && !isFixed(field.type));
  return fields.slice(index, end === -1 ? fields.length : end);
}

/** Returns the name of the Reader and Writer method for a string or bytes type. */
export function blobMethod(type: BlobPlan, isNullable: boolean): string {
  const word = `${isNullable ? "Nullable" : ""}${type.kind === "string" ? "String" : "Bytes"}`;
  return type.isCompact ? `compact${word}` : `${word.charAt(0).toLowerCase()}${word.slice(1)}`;
}

/** Generates an expression that creates a new default value for the field. */
export function defaultText(field: FieldPlan): string {
  if (field.defaultValue !== undefined) return literal(field.defaultValue);
  const { type } = field;
  if (type.kind === "array") return "[]";
  if (type.kind === "bytes") return "EMPTY_BYTES";
  const inner = (type as StructPlan).fields.map((one) => `${one.name}: ${defaultText(one)}`);
  return `{ ${inner.join(", ")} }`;
}

/** Returns the JavaScript literal for a default value. */
export function literal(value: DefaultValue): string {
  return typeof value === "bigint" ? `${value}n` : JSON.stringify(value);
}

/**
 * Returns a descriptive name for a generated function, for use in CPU profiles. `count` makes it
 * unique.
 */
export function functionName(verb: string, path: string, count: number): string {
  return `${verb}_${path.replace(/\W/g, "_")}_${count}`;
}

/** Returns the tag number of a tagged field. */
export function tagOf(field: FieldPlan): number {
  return must(field.tag, "a tagged field has a tag");
}
