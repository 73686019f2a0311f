import {
  canHit,
  DISK_OPERATIONS,
  type DiskOperation,
  OPERATIONS_BY_FAULT,
} from "../../base/disk-operations.ts";
import { type Fault, type FaultRule, faultRule } from "./fault-rules.ts";

/**
 * An invalid fault rule. The message names the rule and field, the bad value and the allowed
 * values.
 */
export class FaultRuleError extends Error {
  override readonly name = "FaultRuleError";
}

const RULE_KEYS: readonly string[] = [
  "name",
  "at",
  "operation",
  "path",
  "callSite",
  "after",
  "times",
  "sticky",
  "fault",
];

/**
 * Typed access to one JSON object in the rules file. `where` identifies the object in error
 * messages.
 */
class JsonObject {
  readonly where: string;
  readonly #values: ReadonlyMap<string, unknown>;

  constructor(where: string, value: unknown, keys: readonly string[]) {
    if (typeof value !== "object" || value === null || Array.isArray(value)) {
      throw new FaultRuleError(`${where} must be an object`);
    }
    this.where = where;
    this.#values = new Map(Object.entries(value));
    for (const key of this.#values.keys()) {
      if (keys.includes(key)) continue;
      throw new FaultRuleError(
        `${where}: unknown property "${key}"; valid properties are ${keys.join(", ")}`,
      );
    }
  }

  get(key: string): unknown {
    return this.#values.get(key);
  }

  has(key: string): boolean {
    return this.#values.has(key);
  }

  text(key: string, defaultValue: string): string {
    return this.#value(key, defaultValue, isText, "a non-empty string");
  }

  count(key: string, defaultValue: number | null, max = Number.MAX_SAFE_INTEGER): number {
    const isCount = (value: unknown): value is number =>
      Number.isSafeInteger(value) && Number(value) >= 0 && Number(value) <= max;
    const range = max === Number.MAX_SAFE_INTEGER ? "of at least 0" : `from 0 to ${max}`;
    return this.#value(key, defaultValue, isCount, `an integer ${range}`);
  }

  flag(key: string): boolean {
    return this.#value(key, false, (value) => typeof value === "boolean", "true or false");
  }

  reject(key: string, allowed: string): never {
    const value = JSON.stringify(this.get(key)) as string | undefined;
    throw new FaultRuleError(`${this.where}: ${key} is ${value ?? "missing"}, must be ${allowed}`);
  }

  #value<T>(
    key: string,
    defaultValue: T | null,
    isValid: (value: unknown) => value is T,
    allowed: string,
  ): T {
    const value = this.has(key) ? this.get(key) : defaultValue;
    return isValid(value) ? value : this.reject(key, allowed);
  }
}

/**
 * Parses a `holdfast.disk.faults` file. It is a JSON array of objects with the fields of
 * `FaultRule`, except that `operation` is a name or a list of names, and `sticky: true` makes the
 * fault permanent. Throws FaultRuleError.
 */
export function parseFaultRules(text: string): readonly FaultRule[] {
  let rules: unknown;
  try {
    rules = JSON.parse(text);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new FaultRuleError(`not valid JSON (${reason})`, { cause: error });
  }
  if (!Array.isArray(rules)) {
    throw new FaultRuleError(
      'expected a list of rules, such as [{"operation": "datasync", "path": "/data/a/**", ' +
        '"fault": {"kind": "error", "code": "EIO"}}]',
    );
  }
  return rules.map((rule: unknown, index) => parseFaultRule(rule, `rule ${index + 1}`));
}

/** Parses one rule. `where` names it in error messages. Throws FaultRuleError. */
export function parseFaultRule(value: unknown, where: string): FaultRule {
  const item = new JsonObject(where, value, RULE_KEYS);
  const fault = parseFault(item.get("fault"), `${where}: fault`);
  const isSticky = item.flag("sticky");
  if (isSticky && item.has("times")) {
    throw new FaultRuleError(
      `${where}: sticky and times are mutually exclusive; remove one of them`,
    );
  }
  const rule = faultRule({
    fault,
    at: parseLayer(item),
    operations: parseOperations(item),
    path: item.text("path", "**"),
    callSite: item.has("callSite") ? item.text("callSite", "") : null,
    after: item.count("after", 0),
    times: isSticky ? Infinity : item.count("times", 1),
  });
  if (!canHit(fault.kind, rule.operations))
    item.reject("operation", `${OPERATIONS_BY_FAULT[fault.kind].join(" or ")} for ${fault.kind}`);
  return item.has("name") ? { ...rule, name: item.text("name", "") } : rule;
}

function parseLayer(item: JsonObject): FaultRule["at"] {
  const at = item.text("at", "call");
  return at === "call" || at === "device" ? at : item.reject("at", '"call" or "device"');
}

function parseOperations(item: JsonObject): readonly DiskOperation[] {
  const value = item.has("operation") ? item.get("operation") : [];
  const names: readonly unknown[] = Array.isArray(value) ? value : [value];
  return names.map((name) => {
    const operation = DISK_OPERATIONS.find((known) => known === name);
    return operation ?? item.reject("operation", `one or a list of ${DISK_OPERATIONS.join(", ")}`);
  });
}

const FAULT_KINDS = '"error", "delay", "shortWrite" or "flipBit"';

function parseFault(value: unknown, where: string): Fault {
  const { kind } = new Object(value) as { kind?: unknown };
  switch (kind) {
    case "error":
      return { kind, code: parseCode(new JsonObject(where, value, ["kind", "code"]), "EIO") };
    case "delay":
      return { kind, ms: new JsonObject(where, value, ["kind", "ms"]).count("ms", null) };
    case "shortWrite": {
      const item = new JsonObject(where, value, ["kind", "bytes", "code"]);
      return { kind, bytes: item.count("bytes", 0), code: parseCode(item, "ENOSPC") };
    }
    case "flipBit": {
      const item = new JsonObject(where, value, ["kind", "position", "bit"]);
      const position = item.has("position") ? item.count("position", null) : null;
      return { kind, position, bit: item.count("bit", 0, 7) };
    }
    default:
      return new JsonObject(where, value, ["kind"]).reject("kind", FAULT_KINDS);
  }
}

function parseCode(item: JsonObject, defaultValue: string): string {
  const code = item.text("code", defaultValue);
  return /^E[A-Z0-9]+$/.test(code)
    ? code
    : item.reject("code", "an errno name such as EIO or ENOSPC");
}

function isText(value: unknown): value is string {
  return typeof value === "string" && value !== "";
}
