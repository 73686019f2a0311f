import { resolve } from "node:path";
import type { FileRule } from "../../base/disk-fault-schema.ts";
import type { DiskOperation } from "../../base/disk-operations.ts";

/**
 * An invalid fault rule. The message names the rule and field, the bad value and the allowed
 * values.
 */
export class FaultRuleError extends Error {
  override readonly name = "FaultRuleError";
}

/** The failure that a rule injects into a disk call. */
export type Fault =
  /** The call fails with `code` and has no effect. */
  | { readonly kind: "error"; readonly code: string }
  /** The call takes `ms` milliseconds longer. */
  | { readonly kind: "delay"; readonly ms: number }
  /** Only the first `bytes` of a write reach the disk, and then it fails with `code`. */
  | { readonly kind: "shortWrite"; readonly bytes: number; readonly code: string }
  /**
   * One bit is flipped in the data read or written. `position` is a file position, and only calls
   * that cover it match. If it is null, the middle byte of each call is affected.
   */
  | { readonly kind: "flipBit"; readonly position: number | null; readonly bit: number };

/**
 * A fault injection rule for FaultyDisk. A call matches if it meets all of the rule's conditions.
 */
export interface FaultRule {
  /** The rule's name in log messages. */
  readonly name: string;
  /**
   * The layer at which the fault is injected. `"call"`: the broker's own disk calls. `"device"`:
   * the writeback and reads that the emulated page cache (holdfast.disk.page.cache) issues
   * to the device below it.
   */
  readonly at: "call" | "device";
  /** The operations to match. Empty matches all. */
  readonly operations: readonly DiskOperation[];
  /**
   * A glob for the paths to match. An absolute pattern must match the whole path, and a relative
   * one its suffix. `*` and `?` do not match `/`, but `**` does. A trailing `/**` matches the
   * directory and everything below it.
   */
  readonly path: string;
  /** The calling code to match, in the format returned by `callSite`. Null matches all. */
  readonly callSite: string | null;
  /** Number of matching calls that succeed before the fault starts. */
  readonly after: number;
  /** Number of matching calls that then get the fault. Infinity makes it permanent. */
  readonly times: number;
  readonly fault: Fault;
}

/**
 * A FaultRule with optional fields. By default it matches any call, starts immediately and fires
 * once.
 */
export type NewFaultRule = Pick<FaultRule, "fault"> & Partial<FaultRule>;

export function faultRule(rule: NewFaultRule): FaultRule {
  return {
    name: describeFault(rule.fault),
    at: "call",
    operations: [],
    path: "**",
    callSite: null,
    after: 0,
    times: 1,
    ...rule,
  };
}

/** Completes a rule that has been validated. */
export function withDefaults({ operation = [], sticky, fault, ...given }: FileRule): FaultRule {
  const rule = faultRule({ operations: [operation].flat(), fault: faultWithDefaults(fault) });
  // JSON has no undefined, so no field of `given` erases a default.
  return Object.assign(rule, given, sticky === true ? { times: Infinity } : {});
}

function faultWithDefaults(fault: FileRule["fault"]): Fault {
  switch (fault.kind) {
    case "error":
      return { kind: fault.kind, code: fault.code ?? "EIO" };
    case "delay":
      return fault;
    case "shortWrite":
      return { kind: fault.kind, bytes: fault.bytes ?? 0, code: fault.code ?? "ENOSPC" };
    case "flipBit":
      return { kind: fault.kind, position: fault.position ?? null, bit: fault.bit ?? 0 };
  }
}

/** Describes in one line what the rule injects, where and how often. */
export function describeRule(rule: FaultRule): string {
  const times = rule.times === Infinity ? "always" : rule.times === 1 ? "once" : `${rule.times}x`;
  const after = rule.after === 0 ? "" : ` after ${rule.after} calls`;
  const operations = rule.operations.length === 0 ? "any call" : rule.operations.join(", ");
  const site = rule.callSite === null ? "" : ` from ${rule.callSite}`;
  return `${describeFault(rule.fault)} ${times}${after}: ${operations} on ${rule.path}${site}`;
}

function describeFault(fault: Fault): string {
  switch (fault.kind) {
    case "error":
      return fault.code;
    case "delay":
      return `${fault.ms} ms delay`;
    case "shortWrite":
      return `${fault.code} after ${fault.bytes} bytes`;
    case "flipBit":
      return "bit flip";
  }
}

/** Compiles a rule's `path` glob into a predicate. */
export function pathMatcher(pattern: string): (path: string) => boolean {
  const isWhole = pattern.startsWith("/");
  if (!/[*?]/.test(pattern)) {
    return isWhole
      ? (path) => resolve(path) === resolve(pattern)
      : (path) => path.endsWith(pattern);
  }
  const isBelow = pattern.endsWith("/**");
  const text = isBelow ? pattern.slice(0, -"/**".length) : pattern;
  const body = text.replace(/\*\*|[*?]|[^\w/-]/g, (part) => {
    if (part === "**") return ".*";
    return part === "*" ? "[^/]*" : part === "?" ? "[^/]" : `\\${part}`;
  });
  const expression = new RegExp(`${isWhole ? "^" : ""}${body}${isBelow ? "(?:/.*)?" : ""}$`);
  return (path) => expression.test(isWhole ? resolve(path) : path);
}
