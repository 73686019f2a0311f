import type { Verdict } from "../../audit/checks/results/types.ts";
import type { ClusterErrorCode } from "../../client/errors.ts";

/** The exit codes of `holdfast`. 78 is EX_CONFIG from sysexits.h. */
export const EXIT_CODES = {
  success: 0,
  failure: 1,
  usage: 2,
  violation: 3,
  inconclusive: 4,
  badConfiguration: 78,
} as const;

/** The exit code of each verdict. */
const VERDICT_EXIT_CODES: Readonly<Record<Verdict, number>> = {
  passed: EXIT_CODES.success,
  failed: EXIT_CODES.violation,
  inconclusive: EXIT_CODES.inconclusive,
};

/** Returns the exit code of a run, an exploration or an audit. Harm counts even if the run broke. */
export function exitCodeOfVerdict(verdict: Verdict, isBroken: boolean): number {
  return isBroken && verdict !== "failed" ? EXIT_CODES.failure : VERDICT_EXIT_CODES[verdict];
}

/** Returns the exit code of a command that failed with this error. */
export function exitCodeOf(code: ClusterErrorCode): number {
  if (code === "INVALID_ARGUMENT") return EXIT_CODES.usage;
  return code === "INVALID_CONFIG" ? EXIT_CODES.badConfiguration : EXIT_CODES.failure;
}
