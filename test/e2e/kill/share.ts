/** How much of the rounds is run: all that the project promises, or the part that .ci/run has time for. */
const SHARE = Number(process.env["HOLDFAST_KILL_SHARE"] ?? 1);

/** So many of `promised` rounds. */
export function roundsOf(promised: number): number {
  return Math.ceil(promised * SHARE);
}
