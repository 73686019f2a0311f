// This module loads zod, so the broker imports it only if `holdfast.disk.faults` is set.
import type * as z from "zod";
import { fileRule } from "../../base/disk-fault-schema.ts";
import { canHit, DISK_OPERATIONS, OPERATIONS_BY_FAULT } from "../../base/disk-operations.ts";
import { type FaultRule, FaultRuleError, withDefaults } from "./fault-rules.ts";

/** How an error describes the values of a field. The other fields are counts. */
const EXPECTED: Readonly<Record<string, string>> = {
  name: "a non-empty string",
  at: '"call" or "device"',
  operation: `one or a list of ${DISK_OPERATIONS.join(", ")}`,
  path: "a non-empty string",
  callSite: "a non-empty string",
  times: "an integer of at least 1",
  sticky: "true or false",
  kind: '"error", "delay", "shortWrite" or "flipBit"',
  code: "an errno name such as EIO or ENOSPC",
  bit: "an integer from 0 to 7",
};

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
  const { data, error } = fileRule.safeParse(value);
  if (error) {
    // A misspelled key is the cause of a missing one.
    const unknown = error.issues.filter(({ code }) => code === "unrecognized_keys");
    const [problem] = [...unknown, ...error.issues].map((issue) =>
      describeIssue(issue, value, where),
    );
    throw new FaultRuleError(problem);
  }
  if (data.sticky === true && data.times !== undefined) {
    throw new FaultRuleError(
      `${where}: sticky and times are mutually exclusive; remove one of them`,
    );
  }
  const rule = withDefaults(data);
  const { kind } = rule.fault;
  if (canHit(kind, rule.operations)) return rule;
  const expected = `${OPERATIONS_BY_FAULT[kind].join(" or ")} for ${kind}`;
  throw new FaultRuleError(
    `${where}: operation is ${JSON.stringify(data.operation)}, must be ${expected}`,
  );
}

function describeIssue(issue: z.core.$ZodIssue, rule: unknown, where: string): string {
  const path = issue.path.filter((key) => typeof key === "string");
  const subject = [where, ...path].join(": ");
  const value = path.reduce<unknown>((parent, key) => Reflect.get(new Object(parent), key), rule);
  const key = path.at(-1);
  if (issue.code === "unrecognized_keys") {
    if (key !== undefined) return `${subject}: ${issue.message}`;
    return `${subject}: unknown property "${issue.keys[0]}"; valid properties are ${Object.keys(fileRule.shape).join(", ")}`;
  }
  if (key === undefined || key === "fault") return `${subject} must be an object`;
  const isTooBig = issue.code === "too_big" && key !== "bit";
  const expected = isTooBig
    ? `at most ${issue.maximum}`
    : (EXPECTED[key] ?? "an integer of at least 0");
  return `${subject} is ${value === undefined ? "missing" : JSON.stringify(value)}, must be ${expected}`;
}
