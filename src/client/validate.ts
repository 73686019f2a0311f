import type * as z from "zod";
// `z.core.toDotPath` would put that whole namespace into the bundles, with each of zod's locales.
import { toDotPath } from "zod/v4/core";
import { firstFew } from "../base/first-few.ts";
import { ClusterError } from "./errors.ts";

/** Kafka and kafkajs say "ssl" for TLS, and by its spelling "sasl" would be nearest. */
export const TLS_SYNONYMS: ReadonlyMap<string, string> = new Map([["ssl", "tls"]]);

/** Validates a value. Throws ClusterError with the code INVALID_ARGUMENT, and names `subject`. */
export function parse<T>(subject: string, schema: z.ZodType<T>, value: unknown): T {
  const result = schema.safeParse(value, { error: limitOf });
  if (result.success) return result.data;
  // A schema that narrows another repeats the check of a limit, and the last one decides.
  const { issues } = result.error;
  const keyOf = (issue: z.core.$ZodIssue, index: number): unknown =>
    "inclusive" in issue ? `${issue.code} ${toDotPath(issue.path)}` : index;
  const distinct = new Map(issues.map((issue, index) => [keyOf(issue, index), issue]));
  const problems = [...distinct.values()].flatMap((issue) => describeIssue(issue, []));
  throw new ClusterError(
    "INVALID_ARGUMENT",
    `${subject}: ${firstFew(problems).join(". ").replaceAll("?. ", "? ")}`,
  );
}

/** Words the limit that a number or a text has passed, unless its schema has a message for it. */
function limitOf(issue: z.core.$ZodRawIssue): string | undefined {
  if (issue.code === "invalid_type" && issue.expected === "int") return "must be a whole number";
  if (issue.code !== "too_small" && issue.code !== "too_big") return undefined;
  const isExclusive = issue.inclusive === false;
  const limit =
    issue.code === "too_small"
      ? `${isExclusive ? "more than" : "at least"} ${issue.minimum}`
      : `${isExclusive ? "less than" : "at most"} ${issue.maximum}`;
  if (typeof issue.input === "number") return `must be ${limit}`;
  return limit === "at least 1" ? "must not be empty" : `must have a length of ${limit}`;
}

/** Describes an issue. For a union, it prefers the alternative that has the value's type. */
function describeIssue(issue: z.core.$ZodIssue, parentPath: readonly PropertyKey[]): string[] {
  const path = [...parentPath, ...issue.path];
  if (issue.code === "invalid_key")
    return issue.issues.flatMap((each) => describeIssue(each, path));
  const alternatives = issue.code === "invalid_union" ? issue.errors : [];
  const closest = alternatives.find((issues) => issues.every((each) => each.path.length > 0));
  if (closest !== undefined) return closest.flatMap((each) => describeIssue(each, path));
  const message = issue.message.replace(/^Invalid input: /, "");
  const isSelfExplanatory =
    path.length === 0 || (path.length === 1 && /^(unknown|missing) (?!option)/.test(message));
  return [isSelfExplanatory ? message : `${toDotPath(path)}: ${message}`];
}
