/**
 * The fraction of the full number of kill rounds to run. CI sets HOLDFAST_KILL_SHARE below 1 to
 * save time.
 */
const SHARE = Number(process.env["HOLDFAST_KILL_SHARE"] ?? 1);

/** Scales a full round count by HOLDFAST_KILL_SHARE. */
export function roundsOf(fullCount: number): number {
  return Math.ceil(fullCount * SHARE);
}
