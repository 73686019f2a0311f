/**
 * Whether tests that repeat one check over many seeds, clients or applications run all of them. The
 * nightly and weekly tiers set HOLDFAST_FULL=1. Otherwise they run a fixed sample.
 */
export const IS_FULL = process.env["HOLDFAST_FULL"] === "1";

/** Returns how many of `fullCount` random cases to run: all, or a quarter. */
export function volume(fullCount: number): number {
  return IS_FULL ? fullCount : Math.ceil(fullCount / 4);
}
