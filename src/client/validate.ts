import type * as z from "zod";
// `z.core.toDotPath` would put that whole namespace into the bundles, with each of zod's locales.
import { toDotPath } from "zod/v4/core";
import { firstFew } from "../base/first-few.ts";
import { ClusterError } from "./errors.ts";

/** Validates a value. Throws ClusterError with the code INVALID_ARGUMENT, and names `subject`. */
export function parse<T>(subject: string, schema: z.ZodType<T>, value: unknown): T {
  const result = schema.safeParse(value);
  if (result.success) return result.data;
  const problems = result.error.issues.flatMap((issue) => describeIssue(issue, []));
  throw new ClusterError(
    "INVALID_ARGUMENT",
    `${subject}: ${firstFew(problems).join(". ").replaceAll("?. ", "? ")}`,
  );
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
