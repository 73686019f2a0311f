import type { Severity, Verdict } from "../results/types.ts";

/** The results of all checks. A check that has held adds nothing. */
export interface Results {
  /** The guarantees that were violated are errors, unless they are known. The other findings are warnings. */
  readonly findings: readonly { readonly severity: Severity }[];
  /** The questions that the checks could not decide. A run that broke always has one. */
  readonly doubts: readonly unknown[];
}

/** Merges the results of the checks. Nothing else decides a verdict. */
export function verdictOf({ findings, doubts }: Results): Verdict {
  if (findings.some(({ severity }) => severity === "error")) return "failed";
  return doubts.length > 0 ? "inconclusive" : "passed";
}
