/**
 * The fraction of the full number of kill rounds to run. The commit tier sets
 * HOLDFAST_KILL_SHARE below 1, which shortens the tests but omits none.
 */
const SHARE = Number(process.env["HOLDFAST_KILL_SHARE"] ?? 1);

/** Scales a full round count by HOLDFAST_KILL_SHARE. */
export function roundsOf(fullCount: number): number {
  return Math.ceil(fullCount * SHARE);
}
