import { type ApiError, apiError } from "./core/controller.ts";
import type { ConfigImage } from "../metadata/image.ts";

/** Kafka's AlterConfigOp.OpType. */
const OPERATIONS = ["SET", "DELETE", "APPEND", "SUBTRACT"] as const;

export interface ConfigOperation {
  readonly name: string;
  readonly operation: (typeof OPERATIONS)[number];
  readonly value: string;
}

/** A requested change to a resource's config: incremental operations, or a full replacement. */
export type ConfigChange =
  | { readonly kind: "incremental"; readonly operations: readonly ConfigOperation[] }
  /** Replaces the whole config with `values`. */
  | { readonly kind: "replace"; readonly values: ConfigImage };

/** Returns the default value of a list-typed config key, or null if the key is not a list. */
export type ListDefault = (key: string) => string | null;

/** Maps an AlterConfigOp.OpType id to its name, or to null if the id is unknown. */
export function operationOf(id: number): ConfigOperation["operation"] | null {
  return OPERATIONS[id] ?? null;
}

/** The config that results from a change, or the error that rejects the change. */
export type ConfigChangeResult =
  | { readonly kind: "changed"; readonly configs: ConfigImage }
  | { readonly kind: "rejected"; readonly error: ApiError };

/** Applies a change to a resource's config. Does not validate the resulting values. */
export function applyConfigChange(
  current: ConfigImage,
  change: ConfigChange,
  listDefault: ListDefault,
): ConfigChangeResult {
  if (change.kind === "replace") return { kind: "changed", configs: change.values };
  const next = new Map(current);
  for (const { name, operation, value } of change.operations) {
    if (operation === "SET") next.set(name, value);
    else if (operation === "DELETE") next.delete(name);
    else {
      const defaultText = listDefault(name);
      if (defaultText === null) {
        const message = `Can't ${operation} to key ${name} because its type is not LIST.`;
        return { kind: "rejected", error: apiError("INVALID_CONFIG", message) };
      }
      const items = partsOf(next.get(name) ?? defaultText);
      next.set(name, combined(items, operation, value.split(",")).join(","));
    }
  }
  return { kind: "changed", configs: next };
}

function combined(
  items: readonly string[],
  operation: "APPEND" | "SUBTRACT",
  values: readonly string[],
): readonly string[] {
  const known = new Set(items);
  const others = new Set(values);
  if (operation === "SUBTRACT") return items.filter((item) => !others.has(item));
  return [...items, ...values.filter((value) => !known.has(value))];
}

function partsOf(text: string): readonly string[] {
  return text.split(",").filter((item) => item !== "");
}
